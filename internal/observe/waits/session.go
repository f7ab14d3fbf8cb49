package waits

import "context"

type sessionKey struct{}

// WithSession returns a context whose lock waits are attributed to the session with the given process ID. Requests carry
// the ID to other nodes.
func WithSession(ctx context.Context, pid uint32) context.Context {
	return context.WithValue(ctx, sessionKey{}, pid)
}

// Session returns the process ID that was passed to WithSession, or 0.
func Session(ctx context.Context) uint32 {
	pid, _ := ctx.Value(sessionKey{}).(uint32)
	return pid
}
