package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

const (
	maxChannelName = 63
	maxPayload     = 7999
)

// channels implements LISTEN and NOTIFY for a session. The transaction collects the events, which take effect when it
// commits.
type channels struct {
	broker  *notify.Broker // nil if LISTEN and NOTIFY are not available
	conn    *connection
	frame   *statementFrame
	tx      *transaction
	catalog *catalogView

	listener *notify.Listener // nil until the first LISTEN
}

// execute executes LISTEN, UNLISTEN or NOTIFY. The statement is recorded as a step, so that a replay of
// the transaction repeats it.
func (c *channels) execute(ctx context.Context, st *ast.Channel) (string, error) {
	if c.broker == nil && st.Verb != "UNLISTEN" {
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
	return st.Verb, c.tx.performAndRecord(func(t *txn.Transaction) error { return t.Events.Add(ctx, event) })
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

// notify implements pg_notify. A transaction replay skips statements that use no table, which would lose their
// notifications. If the calling statement uses no table, the notification is therefore recorded as a separate replay
// step.
func (c *channels) notify(channel, payload string) error {
	if c.broker == nil {
		return pgerror.NotSupported("function pg_notify here")
	}
	event := notify.Event{Channel: channel, Payload: payload}
	if err := checkNotification(event); err != nil {
		return err
	}
	c.frame.effects.notify(c.tx.ensure().Events.Len(), len(c.tx.replay.steps))
	add := func(t *txn.Transaction) error { return t.Events.Add(c.frame.ctx, event) }
	if c.frame.inStep {
		return add(c.tx.ensure())
	}
	return c.tx.performAndRecord(add)
}

// apply applies the LISTEN, UNLISTEN and NOTIFY events of a committed transaction.
func (c *channels) apply(events []notify.Event) {
	var list []notify.Notification
	for _, e := range events {
		if e.Kind == notify.Notifies {
			list = append(list, notify.Notification{PID: c.conn.PID, Channel: e.Channel, Payload: e.Payload, Database: c.catalog.database})
			continue
		}
		if c.listener == nil && e.Kind == notify.Listens {
			c.listener = c.broker.Open(c.conn.PID, c.catalog.database, c.conn.Memory.OpenSibling(), c.conn.Wake)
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
		c.broker.Send(list)
	}
}

// take passes every notification that has arrived since the previous call to the callback.
func (c *channels) take(each func(notify.Notification)) {
	if c.listener != nil {
		c.listener.Take(each)
	}
}

// list returns the channels that the session is listening on.
func (c *channels) list() []string {
	if c.listener == nil {
		return nil
	}
	return c.listener.Channels()
}

// unlistenAll stops listening on all channels immediately.
func (c *channels) unlistenAll() {
	if c.listener != nil {
		c.listener.Unlisten("")
	}
}

func (c *channels) close() {
	if c.listener != nil {
		c.listener.Close()
	}
}
