/** Whether only what people notice first is measured: no floors of the agents, warmed-up managers or event loops. */
export const IS_QUICK = process.argv.includes('--quick');
