package pgwire

import (
	"context"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

func (c *conn) parse(ctx context.Context, m *pgproto3.Parse) error {
	if err := c.session.Parse(ctx, m.Name, m.Query, m.ParameterOIDs); err != nil {
		return err
	}
	c.w.sendEmpty('1')
	return nil
}

func (c *conn) bind(ctx context.Context, m *pgproto3.Bind) error {
	stmt, err := c.session.Statement(m.PreparedStatement)
	if err != nil {
		return err
	}
	defer c.paramMeter.memory.Release()
	params, err := c.decodeParameters(ctx, m, stmt.Params)
	if err != nil {
		return err
	}
	if n := len(m.ResultFormatCodes); n > 1 && n != len(stmt.Columns) {
		return pgerror.New(pgerror.ProtocolViolation, "bind message has %d result formats but query has %d columns", n, len(stmt.Columns))
	}
	for _, code := range m.ResultFormatCodes {
		if err := checkFormat(code); err != nil {
			return err
		}
	}
	c.paramMeter.memory.Release() // the portal accounts for the values that it keeps
	if err := c.session.Bind(ctx, m.DestinationPortal, m.PreparedStatement, params, m.ResultFormatCodes); err != nil {
		return err
	}
	c.w.sendEmpty('2')
	return nil
}

// decodeParameters decodes the parameter values of a Bind message.
func (c *conn) decodeParameters(ctx context.Context, m *pgproto3.Bind, types []datum.Type) ([]datum.Datum, error) {
	if n := len(m.ParameterFormatCodes); n > 1 && n != len(m.Parameters) {
		return nil, pgerror.New(pgerror.ProtocolViolation, "bind message has %d parameter formats but %d parameters", n, len(m.Parameters))
	}
	if len(m.Parameters) != len(types) {
		return nil, pgerror.New(pgerror.ProtocolViolation, "bind message supplies %d parameters, but prepared statement \"%s\" requires %d",
			len(m.Parameters), m.PreparedStatement, len(types))
	}
	if len(types) == 0 {
		return nil, nil
	}
	params := make([]datum.Datum, len(types))
	format := c.paramMeter.meteredFormat(ctx, c.session.Format())
	for i, b := range m.Parameters {
		code := formatOf(m.ParameterFormatCodes, i)
		if err := checkFormat(code); err != nil {
			return nil, err
		}
		if b == nil {
			continue
		}
		var err error
		if code == 0 {
			params[i], err = parseText(ctx, b, types[i], format)
		} else {
			params[i], err = datum.ParseBinary(b, types[i], format)
		}
		if err == nil {
			err = datum.ChargeBytes(&c.paramMeter, len(b))
		}
		if err != nil {
			return nil, err
		}
	}
	return params, nil
}

func checkFormat(code int16) error {
	if code != 0 && code != 1 {
		return pgerror.New(pgerror.InvalidParameterValue, "unsupported format code: %d", code)
	}
	return nil
}

func (c *conn) describe(m *pgproto3.Describe) error {
	switch m.ObjectType {
	case 'S':
		stmt, err := c.session.Statement(m.Name)
		if err != nil {
			return err
		}
		oids := make([]uint32, len(stmt.Params))
		for i, t := range stmt.Params {
			oids[i] = t.OID
		}
		c.w.send(&pgproto3.ParameterDescription{ParameterOIDs: oids})
		if stmt.Columns == nil {
			c.w.sendEmpty('n')
		} else {
			c.w.rowDescription(stmt.Columns, nil)
		}
	case 'P':
		portal, err := c.session.Portal(m.Name)
		if err != nil {
			return err
		}
		if portal.Columns == nil {
			c.w.sendEmpty('n')
		} else {
			c.w.rowDescription(portal.Columns, portal.Formats)
		}
	default:
		return pgerror.New(pgerror.ProtocolViolation, "invalid DESCRIBE message subtype %d", m.ObjectType)
	}
	return nil
}

func (c *conn) execute(ctx context.Context, m *pgproto3.Execute) error {
	portal, err := c.session.Portal(m.Portal)
	if err != nil {
		return err
	}
	c.rows = rowSink{c: c, cols: portal.Columns, formats: portal.Formats, format: c.session.Format()}
	done, err := c.session.Execute(ctx, m.Portal, maxRows(m.MaxRows), c.isLastBeforeSync(), &c.rows)
	if err != nil {
		return err
	}
	c.complete(done)
	return nil
}

// isLastBeforeSync reports whether a Sync is known to follow the current Execute, with no other execution in
// between. If no input is buffered, isLastBeforeSync waits briefly for the next message. One should arrive, because
// a client that wants a response must send Sync or Flush.
func (c *conn) isLastBeforeSync() bool {
	if c.session.Status() != session.Idle {
		return false // an explicit transaction does not end at Sync
	}
	if c.r.r.Buffered() == 0 {
		c.setReadTimeout(syncWaitTimeout)
		_, _ = c.r.r.Peek(1)
		c.setReadTimeout(0)
	}
	return c.r.syncFollows()
}

const syncWaitTimeout = time.Millisecond

// maxRows converts the row limit of an Execute message. pgproto3 decodes the field as unsigned, but it is signed,
// and a negative limit means all rows, like 0.
func maxRows(n uint32) int64 {
	if int32(n) < 0 {
		return 0
	}
	return int64(n)
}

func (c *conn) closeNamed(m *pgproto3.Close) error {
	switch m.ObjectType {
	case 'S':
		c.session.CloseStatement(m.Name)
	case 'P':
		c.session.ClosePortal(m.Name)
	default:
		return pgerror.New(pgerror.ProtocolViolation, "invalid CLOSE message subtype %d", m.ObjectType)
	}
	c.w.sendEmpty('3')
	return nil
}

// sync handles a Sync message. failed is true if an error occurred since the previous Sync.
func (c *conn) sync(ctx context.Context, failed bool) {
	c.skipping = false
	if err := c.session.Sync(ctx, failed); err != nil {
		c.reportError(err)
	}
	c.sendReadyForQuery()
}

// parseText parses a parameter in text format. A large value is copied on a separate goroutine, so that the
// statement stays cancellable during the copy. That is safe because the buffer of a large message is never reused.
func parseText(ctx context.Context, b []byte, t datum.Type, f *datum.Format) (datum.Datum, error) {
	if len(b) < timeslice.LargeBytes {
		return datum.ParseText(string(b), t, f)
	}
	s, err := timeslice.RunDetached(ctx, func() (string, error) { return string(b), nil })
	if err != nil {
		return datum.Null, context.Cause(ctx)
	}
	return datum.ParseText(s, t, f)
}
