package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/observe/loglimit"
)

// linesPerMinute limits how often one message is logged, because unauthenticated clients can trigger some messages
// at will.
const linesPerMinute = 60

// NewLogger returns a rate-limited logger with the configured level and format.
func NewLogger(w io.Writer, cfg configs.Log) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(cfg.Level)) // validated by configs
	opts := &slog.HandlerOptions{Level: level}
	return slog.New(loglimit.New(newHandler(w, cfg.Format, opts), slog.LevelInfo, linesPerMinute, time.Minute))
}

func newHandler(w io.Writer, format string, opts *slog.HandlerOptions) slog.Handler {
	if format == "json" {
		return slog.NewJSONHandler(w, opts)
	}
	return slog.NewTextHandler(w, opts)
}

// openAudit opens the audit log, which records logins and changes to the schema and to roles. Records of rejected
// attempts are rate-limited.
func (n *Node) openAudit(context.Context) error {
	var to slog.Handler
	switch where := n.cfg.Audit; where {
	case "off":
		return nil
	case "log":
		to = loglimit.Unlimited(n.log.Handler())
	default:
		f, err := os.OpenFile(where, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return fmt.Errorf("audit log (setting \"audit\"): %w", err)
		}
		n.life.onClose("audit log", f.Close)
		to = newHandler(f, n.cfg.Log.Format, nil).WithAttrs([]slog.Attr{slog.String("node", string(n.cfg.Node))})
	}
	n.audit = slog.New(loglimit.New(to, slog.LevelWarn, linesPerMinute, time.Minute)).With("part", "audit")
	return nil
}
