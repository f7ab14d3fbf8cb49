package sessionobj

import (
	"context"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

const (
	maxChannelName = 63
	maxPayload     = 7999
)

// Channels implements LISTEN and NOTIFY for a session. The transaction collects the events, which take effect when it
// commits.
type Channels struct {
	Broker  *notify.Broker // nil if LISTEN and NOTIFY are not available
	Conn    *sessionenv.Connection
	Frame   *sessionenv.Frame
	Tx      *txnblock.Block
	Catalog *sessionenv.Catalog

	listener   *notify.Listener // nil until the first LISTEN
	committing bool
	endCommit  func(unknown bool) // see announceCommit
}

// Execute executes LISTEN, UNLISTEN or NOTIFY. The statement is recorded as a step, so that a replay of
// the transaction repeats it.
func (c *Channels) Execute(ctx context.Context, st *ast.Channel) (string, error) {
	if c.Broker == nil && st.Verb != "UNLISTEN" {
		return "", pgerror.NotSupported("%s", st.Verb).At(st.Position())
	}
	event := notify.Event{Channel: st.Name, Payload: st.Payload}
	switch st.Verb {
	case "LISTEN":
		event.Kind = notify.Listens
	case "UNLISTEN":
		event.Kind = notify.Unlistens
	}
	if err := checkNotification(event); err != nil && st.Verb == "NOTIFY" {
		return "", err
	}
	return st.Verb, c.Tx.PerformAndRecord(func(t *txn.Transaction) error { return c.add(ctx, t, event) })
}

func (c *Channels) add(ctx context.Context, t *txn.Transaction, event notify.Event) error {
	if event.Kind == notify.Notifies {
		c.announceCommit() // a deferred trigger runs during Commit
	}
	return t.Events.Add(ctx, event)
}

func checkNotification(e notify.Event) error {
	switch {
	case e.Channel == "":
		return pgerror.New(pgerror.InvalidParameterValue, "channel name cannot be empty")
	case len(e.Channel) > maxChannelName:
		return pgerror.New(pgerror.InvalidParameterValue, "channel name too long")
	case len(e.Payload) > maxPayload:
		return pgerror.New(pgerror.InvalidParameterValue, "payload string too long")
	}
	return nil
}

// Notify implements pg_notify. A transaction replay skips statements that use no table, which would lose their
// notifications. If the calling statement uses no table, the notification is therefore recorded as a separate replay
// step.
func (c *Channels) Notify(channel, payload string) error {
	if c.Broker == nil {
		return pgerror.NotSupported("function pg_notify here")
	}
	event := notify.Event{Channel: channel, Payload: payload}
	if err := checkNotification(event); err != nil {
		return err
	}
	c.Frame.Effects.Notify(c.Tx.Ensure().Events.Len(), len(c.Tx.Replay.Steps))
	add := func(t *txn.Transaction) error { return c.add(c.Frame.Ctx, t, event) }
	if c.Frame.InStep {
		return add(c.Tx.Ensure())
	}
	return c.Tx.PerformAndRecord(add)
}

// Commit calls commit, and then applies the events of that transaction if it has succeeded.
func (c *Channels) Commit(events *notify.EventBuffer, commit func() error) (err error) {
	c.committing = true
	defer func() {
		if c.endCommit != nil {
			c.endCommit(pgerror.HasCode(err, pgerror.StatementCompletionUnknown))
		}
		c.committing = false
		c.endCommit = nil
	}()
	if events.HasNotifications() {
		c.announceCommit()
	}
	if err := commit(); err != nil {
		return err
	}
	c.apply(events.Take())
	return nil
}

// announceCommit calls notify.Broker.BeginCommit once during Commit.
func (c *Channels) announceCommit() {
	if c.committing && c.endCommit == nil {
		c.endCommit = c.Broker.BeginCommit(c.Catalog.Database)
	}
}

// apply applies the LISTEN, UNLISTEN and NOTIFY events of a committed transaction.
func (c *Channels) apply(events []notify.Event) {
	var list []notify.Notification
	for _, e := range events {
		if e.Kind == notify.Notifies {
			list = append(list, notify.Notification{PID: c.Conn.PID, Channel: e.Channel, Payload: e.Payload, Database: c.Catalog.Database})
			continue
		}
		if c.listener == nil && e.Kind == notify.Listens {
			c.listener = c.Broker.Open(c.Conn.PID, c.Catalog.Database, c.Conn.Memory.OpenSibling(), c.Conn.Wake)
		}
		switch {
		case c.listener == nil:
		case e.Kind == notify.Listens:
			c.listener.Listen(e.Channel)
		default:
			c.listener.Unlisten(e.Channel)
		}
	}
	if list != nil {
		c.Broker.Send(list)
	}
}

// Take passes every notification that has arrived since the previous call to the callback.
func (c *Channels) Take(each func(notify.Notification)) {
	if c.listener != nil {
		c.listener.Take(each)
	}
}

// List returns the channels that the session is listening on.
func (c *Channels) List() []string {
	if c.listener == nil {
		return nil
	}
	return c.listener.Channels()
}

// UnlistenAll stops listening on all channels immediately.
func (c *Channels) UnlistenAll() {
	if c.listener != nil {
		c.listener.Unlisten("")
	}
}

// Close stops listening for good, when the session ends.
func (c *Channels) Close() {
	if c.listener != nil {
		c.listener.Close()
	}
}
