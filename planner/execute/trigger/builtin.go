package trigger

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/textsearch/analyzer"
)

// The SQLSTATEs of the built-in trigger functions.
const (
	triggeredActionException = "09000"
	triggerProtocolViolated  = "39P01"
)

// CallBuiltin runs the built-in function of the event's trigger, and returns its result. Each of these functions fails
// unless it is fired before a row is written.
func (ev *Event) CallBuiltin(env *expr.Env) (datum.Datum, error) {
	switch ev.Trigger.Builtin {
	case catalog.SuppressRedundantUpdates:
		return ev.suppressRedundantUpdate()
	case catalog.UpdateVector, catalog.UpdateVectorByColumn:
		return ev.updateVector(env)
	case catalog.ModDateTime:
		return ev.setTimestamp(env)
	}
	return datum.Null, pgerror.New(pgerror.UndefinedFunction, "function %s() does not exist", ev.Trigger.Builtin)
}

func (ev *Event) suppressRedundantUpdate() (datum.Datum, error) {
	misuse := func(text string) (datum.Datum, error) {
		return datum.Null, pgerror.New(triggerProtocolViolated, "suppress_redundant_updates_trigger: must be called %s", text)
	}
	switch {
	case ev.write.operation != catalog.UpdateEvent:
		return misuse("on update")
	case ev.Trigger.Timing != catalog.BeforeTrigger:
		return misuse("before update")
	case !ev.Trigger.Row:
		return misuse("for each row")
	case bytes.Equal(datum.AppendDatum(nil, ev.Old), datum.AppendDatum(nil, ev.New)):
		return datum.Null, nil
	}
	return ev.New, nil
}

// updateVector implements tsvector_update_trigger(vector column, configuration, text column, ...) and its variant that
// takes the configuration from a column. An UPDATE that assigns none of the text columns keeps the vector.
func (ev *Event) updateVector(env *expr.Env) (datum.Datum, error) {
	misuse := func(text string) (datum.Datum, error) {
		return datum.Null, pgerror.New(pgerror.InternalError, "tsvector_update_trigger: %s", text)
	}
	switch {
	case !ev.Trigger.Row:
		return misuse("must be fired for row")
	case ev.Trigger.Timing != catalog.BeforeTrigger:
		return misuse("must be fired BEFORE event")
	case ev.write.operation == catalog.DeleteEvent:
		return misuse("must be fired for INSERT or UPDATE")
	case len(ev.Args) < 3:
		return misuse("arguments must be tsvector_field, ts_config, text_field1, ...)")
	}
	target, err := ev.field(ev.Args[0], "tsvector column", "tsvector", datum.TSVector)
	if err != nil {
		return datum.Null, err
	}
	config, err := ev.textSearchConfig()
	if err != nil {
		return datum.Null, err
	}
	_, fields := ev.New.Record()
	var texts []string
	outdated := ev.write.operation == catalog.InsertEvent
	for _, name := range ev.Args[2:] {
		i, err := ev.field(name, "column", "a character", datum.Text, datum.Varchar, datum.CIText)
		if err != nil {
			return datum.Null, err
		}
		if !fields[i].IsNull() {
			texts = append(texts, fields[i].Text())
		}
		outdated = outdated || slices.Contains(ev.write.assigned, ev.write.visible[i])
	}
	if !outdated {
		return ev.New, nil
	}
	vector, err := config.ToVector(&env.Env, texts...)
	if err != nil {
		return datum.Null, err
	}
	return ev.newWith(target, datum.NewByteString(string(vector)))
}

// textSearchConfig returns the configuration that the second argument of updateVector selects.
func (ev *Event) textSearchConfig() (*analyzer.Config, error) {
	name, oid := ev.Args[1], uint32(0)
	switch {
	case ev.Trigger.Builtin == catalog.UpdateVectorByColumn:
		i, err := ev.field(name, "configuration column", "regconfig", datum.RegConfig)
		if err != nil {
			return nil, err
		}
		_, fields := ev.New.Record()
		if fields[i].IsNull() {
			return nil, pgerror.New(pgerror.NullValueNotAllowed, "configuration column \"%s\" must not be null", name)
		}
		oid = uint32(fields[i].Int())
	case !strings.Contains(name, "."):
		return nil, pgerror.New(pgerror.InvalidParameterValue, "text search configuration name \"%s\" must be schema-qualified", name)
	default:
		var err error
		if oid, err = datum.TextSearchOID(datum.RegConfig, name); err != nil {
			return nil, err
		}
	}
	if config := analyzer.ConfigByOID(oid); config != nil {
		return config, nil
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "text search configuration with OID %d does not exist", oid)
}

// field returns the position in NEW of a column, which must have one of the given types. role and typeName describe the
// column in errors.
func (ev *Event) field(name, role, typeName string, types ...datum.Type) (int, error) {
	switch i := slices.Index(ev.RowType.Names, name); {
	case i < 0:
		return i, pgerror.New(pgerror.UndefinedColumn, "%s \"%s\" does not exist", role, name)
	case !slices.ContainsFunc(types, ev.RowType.Types[i].Is):
		return i, pgerror.New(pgerror.DatatypeMismatch, "column \"%s\" is not of %s type", name, typeName)
	default:
		return i, nil
	}
}

// setTimestamp implements moddatetime(column), which stores the start time of the transaction.
func (ev *Event) setTimestamp(env *expr.Env) (datum.Datum, error) {
	switch {
	case !ev.Trigger.Row:
		return datum.Null, pgerror.New(pgerror.InternalError, "moddatetime: must be fired for row")
	case ev.Trigger.Timing != catalog.BeforeTrigger:
		return datum.Null, pgerror.New(pgerror.InternalError, "moddatetime: must be fired before event")
	case ev.write.operation != catalog.UpdateEvent:
		return datum.Null, pgerror.New(pgerror.InternalError, "moddatetime: cannot process %s events", ev.Operation)
	case len(ev.Args) != 1:
		return datum.Null, pgerror.New(pgerror.InternalError, "moddatetime (%s): A single argument was expected", ev.Table.Name)
	}
	i := slices.Index(ev.RowType.Names, ev.Args[0])
	if i < 0 {
		return datum.Null, pgerror.New(triggeredActionException, "\"%s\" has no attribute \"%s\"", ev.Table.Name, ev.Args[0])
	}
	typ := ev.RowType.Types[i]
	if !typ.Is(datum.Timestamp) && !typ.Is(datum.TimestampTZ) {
		return datum.Null, pgerror.New(triggeredActionException, "attribute \"%s\" of \"%s\" must be type TIMESTAMP or TIMESTAMPTZ", ev.Args[0], ev.Table.Name)
	}
	now, err := expr.NewFunction("now")
	if err == nil {
		now, err = expr.Coerce(now, typ, expr.Assignment)
	}
	if err != nil {
		return datum.Null, err
	}
	value, err := now.Eval(env)
	if err != nil {
		return datum.Null, err
	}
	return ev.newWith(i, value)
}

// newWith returns a copy of NEW in which one field has another value.
func (ev *Event) newWith(field int, value datum.Datum) (datum.Datum, error) {
	_, fields := ev.New.Record()
	fields = slices.Clone(fields)
	fields[field] = value
	return datum.NewRecord(ev.RowType, fields)
}
