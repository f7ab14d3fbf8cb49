package pgwire

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/session"
)

// query handles a Query message. It runs the statements in order and stops at the first error.
func (c *conn) query(ctx context.Context, text string) {
	err := c.runSimple(ctx, text)
	if err != nil {
		c.reportError(err)
	}
	if syncErr := c.session.Sync(ctx, err != nil); syncErr != nil && err == nil {
		c.reportError(syncErr)
	}
	c.sendReadyForQuery()
}

func (c *conn) runSimple(ctx context.Context, query string) error {
	texts, err := c.session.Split(ctx, query)
	if err != nil {
		return err
	}
	if len(texts) == 0 {
		c.complete(session.Completion{})
		return nil
	}
	for i, text := range texts {
		c.rows = rowSink{c: c, describe: true}
		done, err := c.session.Query(ctx, text, i, len(texts), &c.rows)
		if err != nil {
			return err
		}
		c.complete(done)
		if err := c.w.flushIfFull(); err != nil {
			return err
		}
	}
	return nil
}

// complete queues PortalSuspended, EmptyQueryResponse or CommandComplete, depending on how the statement ended.
func (c *conn) complete(done session.Completion) {
	switch {
	case done.Suspended:
		c.w.sendEmpty('s')
	case done.Tag == "":
		c.w.sendEmpty('I')
	default:
		c.w.commandComplete(done.Tag)
	}
}
