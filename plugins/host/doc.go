// Package host runs placement policy plugins as child processes and protects the server from their failures.
//
//	h, err := host.New(host.Config{Dir: "/etc/ssmr/plugins", Logger: log})
//	p, err := h.Open(ctx, host.Spec{Name: "geo", Program: "geo-policy"})
//	placed, err := p.Place(ctx, batch) // p is a placement.Policy
//	next, err := h.StartCandidate(ctx, host.Spec{Name: "geo", Program: "geo-policy-v2"})
//	err = p.SwitchTo(next)
//	err = h.Close()
//
// A plugin is started with the hashicorp/go-plugin handshake and mutual TLS. It gets a private directory for its
// socket, and only the environment variables listed in Config.Env. If the server dies, the kernel kills the plugin
// and its standard input is closed. To upgrade a plugin without downtime, start the new executable with
// StartCandidate and switch to it with SwitchTo.
//
// # Failures
//
// A plugin cannot delay a placement call by more than Config.CallTimeout. go-plugin's own ping and kill have no
// deadline, so they hang on a stopped process. The host therefore puts a deadline on every call and health check,
// and sends SIGKILL to the plugin's process group itself.
//
// A plugin that exits, misses its health checks or fails Config.MaxFailures calls in a row is killed and restarted
// with backoff. Until it is back, calls fail immediately with ErrUnavailable, and the caller should use a fallback.
// An error that the policy itself returns does not count as a failure of the process.
//
// # Limitations
//
// A plugin's own child processes are killed with it only if they stay in its process group, and they survive if the
// server itself is killed. The host sets no memory or CPU limits, but on Linux the OOM killer picks plugins before
// the server.
package host
