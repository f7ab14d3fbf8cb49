package harness

// UseBinary makes later starts of the node run the given binary instead of the one that Binary builds.
func (n *Node) UseBinary(program string) { n.program = program }

// Setenv adds variables ("NAME=value") to the environment of later starts.
func (n *Node) Setenv(variables ...string) { n.env = append(n.env, variables...) }

// Pid returns the process ID, or 0 if the node was never started.
func (n *Node) Pid() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil || n.cmd.Process == nil {
		return 0
	}
	return n.cmd.Process.Pid
}

// Exited returns a channel that is closed when the most recently started process exits. It returns nil if the node
// was never started.
func (n *Node) Exited() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.exited
}

// LogFile returns the path of the file that holds the node's output across all restarts.
func (n *Node) LogFile() string { return n.log.path }
