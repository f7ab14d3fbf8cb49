package recovery

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/server/durability/datadir"
)

// Quarantine prints the log entries that were quarantined after repeatedly crashing the node or a replica. If retry
// is true, the node executes them again at its next start.
func Quarantine(cfg *configs.Config, retry bool, out io.Writer) error {
	path := filepath.Join(cfg.DataDir, datadir.AttemptsFile)
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("%s is not the data directory of a node that has been started: %w", cfg.DataDir, err)
	}
	attempts, err := replication.OpenApplyAttempts(path)
	if err != nil {
		return err
	}
	list := attempts.Quarantined()
	for _, q := range list {
		fmt.Fprintf(out, "log entry %d of Raft group %d is quarantined after causing %d crashes\n", q.Entry, q.Group, q.Times)
	}
	switch {
	case len(list) == 0:
		fmt.Fprintln(out, "nothing is quarantined")
	case retry:
		attempts.Retry()
		fmt.Fprintln(out, "these entries will be tried again at the next start")
	}
	return nil
}
