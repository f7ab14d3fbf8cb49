package server

import "syscall"

// maxOpenFiles is an upper bound on the number of file descriptors that the process needs.
const maxFiles = 1 << 20

// applyFileLimits caps client connections so that the stores always have file descriptors. A store that cannot open
// a file cannot accept writes.
func (n *Node) divideFiles() {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		limit.Cur = maxFiles
	}
	asked := n.cfg.Limits.Connections
	n.files, n.cfg.Limits.Connections = shareFiles(int(min(uint64(limit.Cur), maxFiles)), asked)
	if n.cfg.Limits.Connections < asked {
		n.log.Warn("open file limit (ulimit -n) is too low for limits.connections", "files", limit.Cur, "asked", asked, "connections", n.cfg.Limits.Connections)
	}
}

// splitFileLimit divides the file descriptor limit. Each of the two stores gets an eighth. Five eighths go to
// clients, including unauthenticated connections, of which pgwire allows slightly more than it allows sessions. The
// rest is for peers, plugins and temporary files.
func shareFiles(limit, asked int) (store, connections int) {
	return max(50, min(1000, limit/8)), max(1, min(asked, (limit/8*5-100)/2))
}
