package delegation

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

var errMalformed = errors.New("delegation: malformed message")

// codec encodes or decodes a message. Each message lists its fields once, for both directions.
type codec struct {
	decodes bool
	in      wire.Reader
	out     []byte
}

func encode[T any](dst []byte, v *T, fields func(*codec, *T)) []byte {
	c := codec{out: dst}
	fields(&c, v)
	return c.out
}

func decode[T any](b []byte, fields func(*codec, *T)) (*T, error) {
	c, v := codec{decodes: true, in: wire.NewReader(b, errMalformed)}, new(T)
	fields(&c, v)
	if err := c.in.Done(); err != nil {
		return nil, err
	}
	return v, nil
}

// AppendSession appends the encoding of s.
func AppendSession(dst []byte, s *Session) []byte { return encode(dst, s, sessionFields) }

// DecodeSession is the inverse of AppendSession.
func DecodeSession(b []byte) (*Session, error) { return decode(b, sessionFields) }

// AppendRequest appends the encoding of r.
func AppendRequest(dst []byte, r *Request) []byte { return encode(dst, r, requestFields) }

// DecodeRequest is the inverse of AppendRequest.
func DecodeRequest(b []byte) (*Request, error) { return decode(b, requestFields) }

// AppendReply appends the encoding of r.
func AppendReply(dst []byte, r *Reply) []byte { return encode(dst, r, replyFields) }

// DecodeReply is the inverse of AppendReply. The result's rows alias b.
func DecodeReply(b []byte) (*Reply, error) { return decode(b, replyFields) }

func number[N ~uint8 | ~uint32 | ~uint64 | ~int8 | ~int32 | ~int64](c *codec, n *N) {
	if !c.decodes {
		c.out = binary.AppendVarint(c.out, int64(*n))
		return
	}
	v := c.in.Varint()
	if *n = N(v); int64(*n) != v {
		c.in.Reject("number is out of range")
	}
}

func text[S ~string](c *codec, s *S) {
	if c.decodes {
		*s = S(c.in.Text())
	} else {
		c.out = wire.AppendBytes(c.out, *s)
	}
}

func boolean(c *codec, b *bool) {
	if c.decodes {
		*b = c.in.Bool()
	} else {
		c.out = wire.AppendBool(c.out, *b)
	}
}

func list[T any](c *codec, l *[]T, fields func(*codec, *T)) {
	if !c.decodes {
		c.out = binary.AppendUvarint(c.out, uint64(len(*l)))
	} else if n := c.in.Count(1); n > 0 {
		*l = make([]T, n)
	}
	for i := range *l {
		fields(c, &(*l)[i])
	}
}

func optional[T any](c *codec, v **T, fields func(*codec, *T)) {
	present := *v != nil
	if boolean(c, &present); !present {
		return
	}
	if c.decodes {
		*v = new(T)
	}
	fields(c, *v)
}

// nested handles a value that has an encoding of its own. Its length precedes it as four bytes.
func nested[T any](c *codec, v *T, appendTo func([]byte, *T) []byte, parse func([]byte) (*T, error)) {
	if !c.decodes {
		start := len(c.out)
		c.out = appendTo(append(c.out, 0, 0, 0, 0), v)
		binary.BigEndian.PutUint32(c.out[start:], uint32(len(c.out)-start-4))
	} else if parsed, err := parse(c.in.Take(uint64(c.in.Fixed32()))); err != nil {
		c.in.Fail(err)
	} else {
		*v = *parsed
	}
}

func sessionFields(c *codec, s *Session) {
	text(c, &s.Database)
	number(c, &s.DatabaseOID)
	for _, r := range [...]*Role{&s.Login, &s.User, &s.Current} {
		number(c, &r.ID)
		text(c, &r.Name)
	}
	text(c, &s.TempSchema)
	list(c, &s.Settings, func(c *codec, s *Setting) {
		text(c, &s.Key)
		text(c, &s.Value)
	})
}

func statementFields(c *codec, s *Statement) {
	text(c, &s.Session)
	text(c, &s.Text)
	list(c, &s.Types, func(c *codec, t *datum.Type) {
		number(c, &t.OID)
		number(c, &t.Mod)
	})
	nested(c, &s.Params,
		func(dst []byte, values *[]datum.Datum) []byte { return datum.AppendTuple(dst, *values) },
		func(b []byte) (*[]datum.Datum, error) {
			values, err := datum.DecodeTuple(b, nil)
			return &values, err
		})
	number(c, &s.CatalogVersion)
	number(c, &s.PID)
	number(c, &s.TransactionTime)
	number(c, &s.StatementTime)
	number(c, &s.LastUUIDTime)
}

func requestFields(c *codec, r *Request) {
	statementFields(c, &r.Statement)
	number(c, &r.Partition)
	text(c, &r.Locality)
	number(c, &r.Isolation)
	number(c, &r.RoundTrips)
	boolean(c, &r.Sampled)
	list(c, &r.Serials, func(c *codec, s *Serials) {
		number(c, &s.Sequence)
		number(c, &s.Values.First)
		number(c, &s.Values.N)
		number(c, &s.Values.Step)
	})
	list(c, &r.Reserved, text)
	optional(c, &r.Txn, txnFields)
	optional(c, &r.Snapshot, snapshotFields)
}

func snapshotFields(c *codec, s *PinnedState) {
	text(c, &s.Node)
	number(c, &s.Pin)
	list(c, &s.Include, transactionFields)
	list(c, &s.Outgoing, number)
}

func transactionFields(c *codec, id *object.TransactionID) {
	text(c, &id.Node)
	number(c, &id.Incarnation)
	number(c, &id.Sequence)
}

func replyFields(c *codec, r *Reply) {
	number(c, &r.Verdict)
	nested(c, &r.Result, command.AppendResult, command.DecodeResult)
	boolean(c, &r.Misplaced)
	number(c, &r.Partitions)
	number(c, &r.Rounds)
	number(c, &r.LastUUIDTime)
	text(c, &r.Locality)
	list(c, &r.Generated, func(c *codec, g *Generated) {
		number(c, &g.Sequence)
		number(c, &g.Value)
	})
	nested(c, &r.Accesses, workload.AppendAccesses, func(b []byte) (*workload.Sample, error) {
		in := wire.NewReader(slices.Clone(b), errMalformed) // the accesses outlive the reply
		s := workload.ReadAccesses(&in)
		return &s, in.Done()
	})
	optional(c, &r.Txn, txnFields)
	hasChanges := r.Txn != nil && len(r.Txn.Changes) > 0
	if r.RowsRead != 0 || hasChanges || c.decodes && c.in.Len() > 0 { // version 12 ends before this field
		number(c, &r.RowsRead)
	}
	if hasChanges || r.Txn != nil && c.decodes && c.in.Len() > 0 { // version 13 ends before this field
		list(c, &r.Txn.Changes, changeFields)
	}
}

func changeFields(c *codec, r *RowChange) {
	number(c, &r.Table)
	number(c, &r.Partition)
	boolean(c, &r.BeginsStep)
	text(c, &r.Old)
	text(c, &r.New)
}

func txnFields(c *codec, t *TxnState) {
	transactionFields(c, &t.Owner)
	dataFields(c, &t.Data)
	list(c, &t.Locks, func(c *codec, l *Lock) {
		text(c, &l.ID)
		number(c, &l.Mode)
		number(c, &l.Partition)
	})
	list(c, &t.Grants, func(c *codec, g *Grant) {
		number(c, &g.Partition)
		number(c, &g.Grant.Term)
		number(c, &g.Grant.Number)
	})
	boolean(c, &t.ClientRelies)
	boolean(c, &t.ForeignKeyRelies)
	boolean(c, &t.LocksLost)
	number(c, &t.CheckedIn)
	list(c, &t.Checks, func(c *codec, k *Check) {
		number(c, &k.Table)
		number(c, &k.Constraint)
		text(c, &k.Values)
		boolean(c, &k.Lost)
		text(c, &k.Row)
		text(c, &k.Entry)
	})
	list(c, &t.Modes, func(c *codec, m *ConstraintMode) {
		number(c, &m.Constraint)
		boolean(c, &m.Deferred)
	})
	list(c, &t.Related, func(c *codec, l *TableLock) {
		number(c, &l.Table)
		number(c, &l.Mode)
	})
}

func dataFields(c *codec, d *ReadsAndWrites) {
	nested(c, &d.Part,
		func(dst []byte, p *command.TransactionPart) []byte {
			return command.AppendValidateRequest(nil, dst, &command.ValidateRequest{Part: *p})
		},
		func(b []byte) (*command.TransactionPart, error) {
			v, err := command.DecodeValidateRequest(slices.Clone(b)) // the writes outlive the reply
			if err != nil {
				return nil, err
			}
			return &v.Part, nil
		})
	list(c, &d.Places, func(c *codec, p *Place) {
		number(c, &p.Partition)
		boolean(c, &p.InDoubt)
		boolean(c, &p.Relocate)
	})
	list(c, &d.RangePartitions, number)
	if c.decodes && (len(d.Places) != len(d.Part.Effects) || len(d.RangePartitions) != len(d.Part.Ranges)) {
		c.in.Reject("objects or ranges without a partition")
	}
}
