//go:build cluster

package consistency

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestListenerOutlivesOnlyCleanStops ends a node that is sending notifications. After a crash, some of them may be lost.
func TestListenerOutlivesOnlyCleanStops(t *testing.T) {
	testcluster.Run(t, testListenerOutlivesOnlyCleanStops)
}

func testListenerOutlivesOnlyCleanStops(t *testing.T) {
	c := testcluster.Start(t, 3)
	listener, sender := harness.Connect(t, c.Nodes[0]), c.Nodes[2]
	harness.MustExec(t, listener, `CREATE TABLE job (id serial PRIMARY KEY);
		CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_notify('jobs', NEW.id::text); RETURN NULL; END $$;
		CREATE CONSTRAINT TRIGGER announce AFTER INSERT ON job INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION announce();
		LISTEN jobs`)
	wait := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		_, err := listener.WaitForNotification(ctx)
		return err
	}
	send := func() {
		harness.MustExec(t, harness.Connect(t, sender), "INSERT INTO job DEFAULT VALUES")
		if err := wait(); err != nil {
			t.Fatal(err)
		}
	}
	send()
	sender.Terminate()
	time.Sleep(20 * time.Second)
	sender.Start()
	sender.WaitReady(time.Minute)
	send()
	sender.Kill()
	if err := wait(); err == nil || !strings.Contains(err.Error(), "57P01") {
		t.Errorf("after the sender's crash, the listener got %v, want 57P01", err)
	}
}
