[ "$1" = configure ] || exit 0

# The tarball was installed here before. Its links and its other files would stay for ever.
if [ -e "$home/uninstall.sh" ]; then
  remove_links
  owned=$(dpkg-query --listfiles swarmkit-ts)
  find "$home" -depth | grep -vxF -e "$owned" | xargs -r -d '\n' rm -df
fi
cache_code
say_what_is_next
