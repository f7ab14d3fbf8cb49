package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute"
)

const (
	maxChannelName = 63
	maxPayload     = 7999
)

// channelStatement executes LISTEN, UNLISTEN or NOTIFY. The statement is recorded as a step, so that a replay of
// the transaction repeats it.
func (s *Session) channelStatement(ctx context.Context, st *ast.Channel) (string, error) {
	if s.backend.deps.Channels == nil && st.Verb != "UNLISTEN" {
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
	return st.Verb, s.performAndRecord(func(t *execute.Transaction) error { return t.Events().Add(ctx, event) })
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

// notify implements pg_notify. A statement that uses no table is not replayed with its transaction, so in that case
// the notification is recorded as a separate replay step.
func (s *Session) notify(channel, payload string) error {
	if s.backend.deps.Channels == nil {
		return pgerror.NotSupported("function pg_notify here")
	}
	event := notify.Event{Channel: channel, Payload: payload}
	if err := checkNotification(event); err != nil {
		return err
	}
	s.effects.notify(s.ensureTxn().Events().Len(), len(s.tx.steps))
	add := func(t *execute.Transaction) error { return t.Events().Add(s.ctx, event) }
	if s.tx.inStep {
		return add(s.ensureTxn())
	}
	return s.performAndRecord(add)
}

// applyChannelEvents applies the LISTEN, UNLISTEN and NOTIFY events of a committed transaction.
func (s *Session) applyChannelEvents(events []notify.Event) {
	var list []notify.Notification
	for _, e := range events {
		if e.Kind == notify.Notifies {
			list = append(list, notify.Notification{PID: s.startup.PID, Channel: e.Channel, Payload: e.Payload, Database: s.database})
			continue
		}
		if s.listener == nil && e.Kind == notify.Listens {
			s.listener = s.backend.deps.Channels.Open(s.startup.PID, s.database, s.startup.Memory.OpenSibling(), s.startup.Wake)
		}
		switch {
		case s.listener == nil:
		case e.Kind == notify.Listens:
			s.listener.Listen(e.Channel)
		default:
			s.listener.Unlisten(e.Channel)
		}
	}
	if list != nil {
		s.backend.deps.Channels.Send(list)
	}
}

// Notifications calls each for every notification that has arrived since the previous call.
func (s *Session) Notifications(each func(notify.Notification)) {
	if s.listener != nil {
		s.listener.Take(each)
	}
}

// channels returns the channels that the session is listening on.
func (s *Session) channels() []string {
	if s.listener == nil {
		return nil
	}
	return s.listener.Channels()
}
