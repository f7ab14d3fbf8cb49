package replication

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger forwards Raft's log messages to slog. It logs most of them at debug level, because they would be noise:
// RaftGroup already logs role changes, and Raft reports an unreachable peer on every attempt.
type raftLogger struct {
	hclog.Logger // a no-op logger for the methods that Raft does not use
	log          *slog.Logger
}

func newRaftLogger(log *slog.Logger) hclog.Logger {
	return raftLogger{Logger: hclog.NewNullLogger(), log: log}
}

// Trace logs at debug level.
func (l raftLogger) Trace(msg string, args ...any) { l.log.Debug("raft: "+msg, formatLogArgs(args)...) }

// Debug logs at debug level.
func (l raftLogger) Debug(msg string, args ...any) { l.log.Debug("raft: "+msg, formatLogArgs(args)...) }

// Info logs at debug level.
func (l raftLogger) Info(msg string, args ...any) { l.log.Debug("raft: "+msg, formatLogArgs(args)...) }

// Warn logs at debug level.
func (l raftLogger) Warn(msg string, args ...any) { l.log.Debug("raft: "+msg, formatLogArgs(args)...) }

// Error logs a warning. Routine errors, such as an unreachable peer, are logged at debug level.
func (l raftLogger) Error(msg string, args ...any) {
	for _, s := range []string{"failed to heartbeat", "failed to appendEntries", "failed to make requestVote", "peer has newer term"} {
		if strings.HasPrefix(msg, s) {
			l.log.Debug("raft: "+msg, formatLogArgs(args)...)
			return
		}
	}
	if msg == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound)) { // a state transfer follows
		l.log.Debug("raft: "+msg, formatLogArgs(args)...)
		return
	}
	if slices.ContainsFunc(args, func(a any) bool { err, _ := a.(error); return errors.Is(err, errPrecedesMember) }) { // a newer snapshot follows
		l.log.Debug("raft: "+msg, formatLogArgs(args)...)
		return
	}
	l.log.Warn("raft: "+msg, formatLogArgs(args)...)
}

// With returns a logger that adds these values.
func (l raftLogger) With(args ...any) hclog.Logger {
	return raftLogger{Logger: l.Logger, log: l.log.With(formatLogArgs(args)...)}
}

// Named returns the same logger.
func (l raftLogger) Named(string) hclog.Logger { return l }

// formatLogArgs converts hclog.Format arguments to strings.
func formatLogArgs(args []any) []any {
	out := make([]any, len(args))
	for i, a := range args {
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			if format, ok := f[0].(string); ok {
				a = fmt.Sprintf(format, f[1:]...)
			}
		}
		out[i] = a
	}
	return out
}
