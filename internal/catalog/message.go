package catalog

import (
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// A logical decoding message is a row that its transaction inserts into MessageTable. Partitions record such rows in the change
// log, and do not store them. A message is thus committed, ordered and retained like any other change. So is each
// piece of a transaction's change list.

// MessageTableID is below FirstOID, so no other table has it.
const MessageTableID = object.TableID(FirstOID - 1)

// MessageTable returns the descriptor of the table of logical decoding messages. The table is not listed in the catalog.
func MessageTable() *Table {
	return &Table{
		ID: MessageTableID, OID: object.OID(MessageTableID), Schema: CatalogSchema, Version: 1, Name: "pg_logical_message",
		Columns: []Column{
			{Name: "database", Type: datum.Int8, NotNull: true}, {Name: "key", Type: datum.Bytea, NotNull: true},
			{Name: "transactional", Type: datum.Bool}, {Name: "prefix", Type: datum.Text}, {Name: "content", Type: datum.Bytea},
		},
		PrimaryKey: []int{0, 1}, KeyName: "pg_logical_message_pkey", Placement: Placement{Policy: "hash", Static: true},
	}
}

// Message has the arguments of pg_logical_emit_message.
type Message struct {
	Transactional   bool
	Prefix, Content string
	// Piece means that the row is no client's message, and that Content is a piece of a change list. It needs format.EveryChange.
	Piece bool
}

// MessageID returns the ID of a message in a database. key must be unique in the cluster.
func MessageID(database object.OID, key []byte) object.ID {
	encoded, err := datum.AppendKey(nil, datum.NewInt(int64(DatabaseOrInitial(database))), datum.Int8)
	if err == nil {
		encoded, err = datum.AppendKey(encoded, datum.NewBytes(key), datum.Bytea)
	}
	if err != nil {
		panic(err) // both types can be keys
	}
	return object.NewID(MessageTableID, encoded)
}

// MessageIDIn is like MessageID, but makes p the home of the message, even if p has no hash slots. It needs format.EveryChange.
func MessageIDIn(p object.PartitionID, database object.OID, key []byte) object.ID {
	return object.ID(binary.BigEndian.AppendUint32([]byte(MessageID(database, key)), uint32(p)))
}

// MessagePartition returns the partition of a result of MessageIDIn, or 0 for any other ID.
func MessagePartition(id object.ID) object.PartitionID {
	if id.Table() != MessageTableID {
		return 0
	}
	_, rest, err := datum.DecodeKeyPart([]byte(id.Key()), datum.Int8)
	if err == nil {
		_, rest, err = datum.DecodeKeyPart(rest, datum.Bytea)
	}
	if err != nil || len(rest) != 4 {
		return 0
	}
	return object.PartitionID(binary.BigEndian.Uint32(rest))
}

// MessageDatabase returns the database of a result of MessageID, or 0 if the ID is malformed.
func MessageDatabase(id object.ID) object.OID {
	database, _, err := datum.DecodeKeyPart([]byte(id.Key()), datum.Int8)
	if err != nil {
		return 0
	}
	return object.OID(database.Int())
}

// Row returns the encoded row of m. The key columns are NULL, because only the ID is consulted for them.
func (m Message) Row() []byte {
	if m.Piece {
		return datum.AppendRow(nil, []datum.Datum{datum.Null, datum.Null, datum.Null, datum.Null, datum.NewByteString(m.Content)})
	}
	return datum.AppendRow(nil, []datum.Datum{datum.Null, datum.Null, datum.NewBool(m.Transactional), datum.NewText(m.Prefix), datum.NewByteString(m.Content)})
}

// DecodeMessage is the inverse of Message.Row.
func DecodeMessage(row []byte) (Message, error) {
	var values [5]datum.Datum
	if err := datum.DecodeRow(row, values[:], nil, nil); err != nil {
		return Message{}, err
	}
	if values[2].IsNull() && values[3].IsNull() && !values[4].IsNull() {
		return Message{Piece: true, Content: values[4].ByteString()}, nil
	}
	if values[2].IsNull() || values[3].IsNull() || values[4].IsNull() {
		return Message{}, errors.New("catalog: incomplete logical decoding message")
	}
	return Message{Transactional: values[2].Bool(), Prefix: values[3].Text(), Content: values[4].ByteString()}, nil
}
