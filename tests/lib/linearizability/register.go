// Package linearizability generates operations on single rows and checks that the history of each row is linearizable
// (Herlihy and Wing 1990). It uses porcupine for the check.
//
//	in := linearizability.RandomInput(rnd, key)
//	out, err := in.Execute(ctx, conn) // needs a table "register" with linearizability.Columns
//	history.Add(client, in, out, called, returned)
//	result, text := history.Check(time.Minute)
package linearizability

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
)

// Columns holds the column definitions of the table "register".
const Columns = "id bigint PRIMARY KEY, v bigint NOT NULL"

// Kind is the type of an operation on a row.
type Kind int

// The kinds of operations.
const (
	Read     Kind = iota // returns the value, if the row exists
	Upsert               // sets the value
	Add                  // adds to the value, if the row exists
	Insert               // creates the row, unless it exists
	Delete               // deletes the row and returns its value
	NumKinds             // the number of kinds
)

// String returns the name of the kind.
func (k Kind) String() string {
	return [...]string{"read", "upsert", "add", "insert", "delete"}[k]
}

// Input is an operation on a row.
type Input struct {
	Key   int64
	Kind  Kind
	Value int64
}

// Output is the result that the client received.
type Output struct {
	Unknown bool // the outcome is unknown
	Exists  bool // Read, Add, Delete: the row existed; Insert: it was created
	Value   int64
}

// RandomInput returns a random operation on the row with the given key.
func RandomInput(rnd *rand.Rand, key int64) Input {
	in := Input{Key: key, Value: rnd.Int64N(1000)}
	switch n := rnd.IntN(100); {
	case n < 40:
		in.Kind = Read
	case n < 55:
		in.Kind = Upsert
	case n < 75:
		in.Kind = Add
	case n < 87:
		in.Kind = Insert
	default:
		in.Kind = Delete
	}
	return in
}

// Execute runs the operation on conn.
func (in Input) Execute(ctx context.Context, conn *pgx.Conn) (Output, error) {
	var out Output
	row := func(sql string, args ...any) error {
		err := conn.QueryRow(ctx, sql, args...).Scan(&out.Value)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		out.Exists = err == nil
		return err
	}
	switch in.Kind {
	case Read:
		return out, row("SELECT v FROM register WHERE id = $1", in.Key)
	case Upsert:
		_, err := conn.Exec(ctx, "INSERT INTO register (id, v) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET v = EXCLUDED.v", in.Key, in.Value)
		return out, err
	case Add:
		return out, row("UPDATE register SET v = v + $2 WHERE id = $1 RETURNING v", in.Key, in.Value)
	case Insert:
		tag, err := conn.Exec(ctx, "INSERT INTO register (id, v) VALUES ($1, $2) ON CONFLICT DO NOTHING", in.Key, in.Value)
		out.Exists = err == nil && tag.RowsAffected() == 1
		return out, err
	}
	return out, row("DELETE FROM register WHERE id = $1 RETURNING v", in.Key)
}

// Describe returns a description of the operation and its result.
func (in Input) Describe(out Output) string {
	text := fmt.Sprintf("%s of row %d", in.Kind, in.Key)
	if in.Kind != Read && in.Kind != Delete {
		text += fmt.Sprintf(" with %d", in.Value)
	}
	switch {
	case out.Unknown:
		return text + ": unknown"
	case in.Kind == Insert:
		return fmt.Sprintf("%s: created %t", text, out.Exists)
	case in.Kind == Upsert:
		return text + ": done"
	case !out.Exists:
		return text + ": no row"
	}
	return fmt.Sprintf("%s: %d", text, out.Value)
}
