//go:build cluster

package operations

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestBackupSchedule checks that three nodes take each scheduled backup once, while they stop and start in turn.
func TestBackupSchedule(t *testing.T) { testcluster.Run(t, testBackupSchedule) }

func testBackupSchedule(t *testing.T) {
	const interval = 2 * time.Second
	text, began := "file://"+t.TempDir(), time.Now()
	cluster := testcluster.Start(t, 3, "--backup-url", text, "--backup-schedule", "@every "+interval.String())
	u, _ := backup.ParseURL(text)
	dest, _ := backup.Open(u)
	complete := func() []backup.Summary {
		list, err := dest.List(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(list, func(b backup.Summary) bool { return b.Err != nil })
	}
	for _, node := range cluster.Nodes {
		node.Terminate()
		before := len(complete())
		poll.Until(t, "more backups", func() bool { return len(complete()) >= before+2 })
		node.Start()
		node.WaitReady(time.Minute)
	}
	taken := complete()
	if due := int(time.Since(began)/interval) + 2; len(taken) > due {
		t.Errorf("%d backups were taken, but at most %d were due", len(taken), due)
	}
	for i := 1; i < len(taken); i++ {
		if taken[i].Started.Before(taken[i-1].Finished) || taken[i].Cluster != taken[0].Cluster {
			t.Errorf("backups overlap or name different clusters:\n%+v\n%+v", taken[i-1], taken[i])
		}
	}

	for _, node := range cluster.Nodes {
		poll.Until(t, "the metrics of "+node.Name, func() bool {
			return gauge(t, node, "ssmr_backup_last_success_timestamp_seconds") >= float64(taken[len(taken)-1].Finished.Unix()) &&
				gauge(t, node, "ssmr_backup_interval_seconds") == interval.Seconds()
		})
	}

	for _, node := range cluster.Nodes {
		node.Terminate()
		node.Configure("--backup-retention", "1s")
	}
	cluster.Start()
	poll.Until(t, "the removal of the old backups", func() bool {
		list := complete()
		return len(list) > 0 && list[0].ID > taken[len(taken)-1].ID
	})
}

// gauge returns the value of a node's metric that has no labels, or 0 if it is missing.
func gauge(t *testing.T, node *harness.Node, name string) (value float64) {
	t.Helper()
	_, body, err := node.Get(t.Context(), "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(body, "\n"+name+" ")
	_, _ = fmt.Sscan(rest, &value)
	return value
}
