// How a task of the proxy counts requests and checks URLs. Only the container itself reaches these addresses.
import type { UrlOrder_Target } from '../../../api/index.js';
import { DURATION_BOUNDS } from './request-counts.js';
import { ANSWER_TIMEOUT_MS, MAINTENANCE_STATUS, NO_ANSWER } from './url-checks.js';

const METRICS_ADDRESS = '127.0.0.1:8083';
export const METRICS_URL = `http://${METRICS_ADDRESS}/metrics`;

/** Traefik's flags for counting requests and for URL checks. */
export const MONITORING_FLAGS = [
  `--entrypoints.metrics.address=${METRICS_ADDRESS}`,
  '--metrics.prometheus.entrypoint=metrics',
  '--metrics.prometheus.addrouterslabels=true',
  '--metrics.prometheus.addentrypointslabels=false',
  `--metrics.prometheus.buckets=${DURATION_BOUNDS.join()}`,
  '--entrypoints.status.forwardedheaders.trustedips=127.0.0.1',
];

/** Traefik has no counters for a balancer's servers. With this flag it has them for services, which a split uses. */
export const TASK_COUNTERS_FLAG = '--metrics.prometheus.addserviceslabels=true';

const CHECK_HEADER = 'X-Swarm-Check';

/**
 * The priority of the routers for URL checks. It exceeds that of the plugin's router on the same entry point, which has
 * Traefik's default priority: the length of its rule.
 */
const CHECK_PRIORITY = 1_000;

/**
 * The name and definition of the router for the URL checks of a backend. With a router of their own, checks are not
 * counted, need no login, and reach the service under any path.
 */
export function checkRouter(backend: string, service: string): [string, object] {
  const rule = `Header(\`${CHECK_HEADER}\`, \`${backend}\`)`;
  return [checkRouterKey(service), { rule, priority: CHECK_PRIORITY, entryPoints: ['status'], service }];
}

export function checkRouterKey(service: string): string {
  return `check-${service}`;
}

/**
 * The request path that makes our Traefik plugin check these targets. The plugin answers with a line `INDEX STATUS` for
 * each target.
 */
export function checkPath(targets: readonly UrlOrder_Target[]): string {
  return `/check?${targets.map(({ url, backend }) => new URLSearchParams({ url, backend }).toString()).join('&')}`;
}

/**
 * The Go source of the part of our Traefik plugin that sends URL checks. wget cannot be used for them, because it would
 * follow redirects to any host.
 */
export const CHECK_SOURCE = String.raw`package answers

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

func serveCheck(w http.ResponseWriter, r *http.Request) bool {
	if r.Header.Get("${CHECK_HEADER}") != "" {
		w.Header().Set("${CHECK_HEADER}", "unrouted")
		return true
	}
	if r.URL.Path != "/check" {
		return false
	}
	query := r.URL.Query()
	urls := query["url"]
	backends := query["backend"]
	lines := make(chan string, len(urls))
	for at, url := range urls {
		go reportStatus(at, r.Host, url, backends[at], lines)
	}
	for range urls {
		io.WriteString(w, <-lines)
	}
	return true
}

func reportStatus(at int, proxy string, url string, backend string, lines chan string) {
	line := fmt.Sprintf("%d %d\n", at, statusOf(proxy, url, backend))
	lines <- line
}

func statusOf(proxy string, url string, backend string) int {
	limited, cancel := context.WithTimeout(context.Background(), ${ANSWER_TIMEOUT_MS}*time.Millisecond)
	defer cancel()
	request, err := http.NewRequestWithContext(limited, "GET", url, nil)
	if err != nil {
		return 0
	}
	request.Header.Set("${CHECK_HEADER}", backend)
	request.Header.Set("X-Forwarded-Proto", request.URL.Scheme)
	request.Header.Set("User-Agent", "swarmkit-check")
	request.Header.Set("Accept", "*/*")
	request.URL.Scheme = "http"
	request.URL.Host = proxy
	transport := &http.Transport{DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		if limited.Err() != nil {
			return ${NO_ANSWER}
		}
		return 0
	}
	defer response.Body.Close()
	// Some applications log an error if the client leaves in the middle of a page.
	timer := time.AfterFunc(200*time.Millisecond, func() { cancel() })
	io.CopyN(io.Discard, response.Body, 1<<20)
	timer.Stop()
	if response.Header.Get("${CHECK_HEADER}") == "unrouted" {
		return 0
	}
	if response.StatusCode == 503 && response.Header.Get("Retry-After") != "" {
		return ${MAINTENANCE_STATUS}
	}
	return response.StatusCode
}
`;
