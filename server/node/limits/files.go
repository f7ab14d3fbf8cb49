package limits

import (
	"log/slog"
	"syscall"

	"github.com/ssmr/ssmr/configs"
)

// maxOpenFiles is an upper bound on the number of file descriptors that the process needs.
const maxOpenFiles = 1 << 20

// applyFileLimit caps client connections so that the stores always have file descriptors, and returns the number for
// each store. A store that cannot open a file cannot accept writes.
func applyFileLimit(cfg *configs.Config, log *slog.Logger) (storeFiles int) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		limit.Cur = maxOpenFiles
	}
	asked := cfg.Limits.Connections
	storeFiles, cfg.Limits.Connections = splitFileLimit(int(min(uint64(limit.Cur), maxOpenFiles)), asked)
	if cfg.Limits.Connections < asked {
		log.Warn("open file limit (ulimit -n) is too low for limits.connections", "files", limit.Cur, "asked", asked, "connections", cfg.Limits.Connections)
	}
	return storeFiles
}

// splitFileLimit divides the file descriptor limit. It returns the number of files for each store, and the number of
// client sessions, which is at most the requested number.
//
// Each of the two stores gets an eighth of the limit. Five eighths go to client connections. Only about half of
// those connections may be sessions, because pgwire accepts unauthenticated connections in addition, up to slightly
// more than the session limit. The remaining eighth is for peers, plugins and temporary files.
func splitFileLimit(limit, asked int) (store, connections int) {
	return max(50, min(1000, limit/8)), max(1, min(asked, (limit/8*5-100)/2))
}
