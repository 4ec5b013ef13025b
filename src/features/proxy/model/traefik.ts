// What the leader, the agent and the executor must agree on about a task of the proxy.
import { create, ServiceSpecSchema, type ServiceSpec } from '../../../api/index.js';
import { hasHostLabel, hostsOf } from './labels.js';
import { CHECK_SOURCE } from './traefik-monitoring.js';

/**
 * The task's working directory, which is in the node's memory. Traefik reads its routes file and our plugin from there.
 */
export const PROXY_FOLDER = '/swarm-proxy';
export const ROUTES_FILE = 'routes.yml';

/**
 * The Traefik entry point at which our plugin answers the agent. Only the container itself can reach it. It answers 404
 * until Traefik has read its first routes file.
 */
export const STATUS_ADDRESS = '127.0.0.1:8082';
export const HEALTH_COMMAND = statusCommand('/version');
/**
 * The command that prints the version of the served routes, and then a line for each backend that refuses connections.
 */
export const STATUS_COMMAND = statusCommand('/status');

/** The command that fetches a path from the plugin, inside the proxy's container. */
export function statusCommand(path: string): string[] {
  return ['wget', '-q', '-Y', 'off', '-O', '-', `http://${STATUS_ADDRESS}${path}`];
}

/**
 * How long a node may take to set up the guards for new task addresses. After that, Traefik gets a file with only the
 * services' virtual addresses, which need no guard.
 */
export const GUARD_TIMEOUT_MS = 5_000;

/** The time in which Traefik reloads its routes, and finishes short requests to a task that has left them. */
const UNPOOL_MS = 2_000;

/**
 * How long a routed task keeps serving before it gets its stop signal, so that the proxies can stop using it. The
 * nodes' guards divert new connections from the task by themselves. But an open HTTP/2 connection is used until Traefik
 * gets new routes, which may first wait for a guard, so the delay is longer for HTTP/2.
 */
export function stopDelayMs(annotations: ServiceSpec['annotations']): number {
  if (!hasHostLabel({ annotations })) return 0;
  const isHttp2 = hostsOf(create(ServiceSpecSchema, { annotations })).some((host) => host.isHttp2);
  return isHttp2 ? GUARD_TIMEOUT_MS + UNPOOL_MS : UNPOOL_MS;
}

/** The name of our Traefik plugin; see {@link PLUGIN_FILES}. */
export const PLUGIN_NAME = 'answers';
export const PLUGIN_MODULE = `swarmkit/${PLUGIN_NAME}`;
export const PLUGIN_FOLDER = `plugins-local/src/${PLUGIN_MODULE}`;

/**
 * The source of our Traefik plugin, which answers ACME challenges and the agent's status requests. It exists because
 * Traefik by itself cannot write the body of a response. No request to an application passes through it.
 */
export const PLUGIN_FILES: Readonly<Record<string, string>> = {
  '.traefik.yml': JSON.stringify({
    displayName: PLUGIN_NAME,
    type: 'middleware',
    import: PLUGIN_MODULE,
    summary: "Answers ACME challenges and the agent's questions",
    testData: { version: '0' },
  }),
  'check.go': CHECK_SOURCE,
  'answers.go': String.raw`package answers

import (
	"context"
	"io"
	"net"
	"net/http"
	"path"
	"strings"
	"time"
)

type Config struct {
	Thumbprint string
	Version    string
	Backends   string
}

func CreateConfig() *Config { return &Config{} }

func New(_ context.Context, _ http.Handler, config *Config, _ string) (http.Handler, error) {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		if config.Version == "" {
			io.WriteString(w, path.Base(r.URL.Path)+"."+config.Thumbprint)
			return
		}
		if serveCheck(w, r) {
			return
		}
		io.WriteString(w, config.Version+"\n")
		if r.URL.Path != "/status" {
			return
		}
		backends := strings.Fields(config.Backends)
		lines := make(chan string, len(backends))
		for _, backend := range backends {
			go try(backend, lines)
		}
		for range backends {
			io.WriteString(w, <-lines)
		}
	}), nil
}

func try(backend string, lines chan string) {
	connection, err := net.DialTimeout("tcp", backend, time.Second)
	line := ""
	if err == nil {
		connection.Close()
	} else if strings.HasSuffix(err.Error(), "connection refused") {
		line = backend + "\n"
	}
	lines <- line
}
`,
};
