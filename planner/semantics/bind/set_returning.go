package bind

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// SetReturning reports whether e calls a set-returning function.
func SetReturning(e *ast.Call) bool {
	if bundled.SetFunction(e.Name) != nil { // ExprBinder.series checks the schema
		return true
	}
	switch e.Schema {
	case "", "pg_catalog", "information_schema":
	case plan.VirtualSchema:
		return e.Name == "check_table"
	default:
		return false
	}
	switch e.Name {
	case "generate_series", "unnest", "generate_subscripts", "regexp_split_to_table", "string_to_table", "regexp_matches",
		"json_array_elements", "json_array_elements_text", "json_each", "json_each_text", "json_object_keys",
		"jsonb_array_elements", "jsonb_array_elements_text", "jsonb_each", "jsonb_each_text", "jsonb_object_keys", "jsonb_path_query",
		"json_populate_recordset", "jsonb_populate_recordset", "json_to_recordset", "jsonb_to_recordset", "json_to_record", "jsonb_to_record",
		"ts_debug", "ts_token_type",
		"_pg_expandarray", "pg_partition_ancestors", "pg_partition_tree", "pg_options_to_table", "aclexplode", "pg_listening_channels", "pg_identify_object",
		"pg_get_publication_tables", "pg_create_logical_replication_slot", "pg_replication_slot_advance", "pg_control_system":
		return true
	}
	return false
}

// seriesSignatures lists the argument types of the set-returning functions, except for polymorphic ones. Spaces separate
// the overloads.
var seriesSignatures = map[string]string{
	"generate_series": "int4,int4 int4,int4,int4 int8,int8 int8,int8,int8 numeric,numeric numeric,numeric,numeric " +
		"timestamp,timestamp,interval timestamptz,timestamptz,interval",
	"unnest":                "tsvector",
	"string_to_table":       "text,text text,text,text",
	"regexp_matches":        "text,text text,text,text citext,citext citext,citext,text",
	"regexp_split_to_table": "text,text text,text,text citext,citext citext,citext,text",
	"ts_debug":              "text regconfig,text",
	"ts_token_type":         "oid text",

	"json_array_elements":      "json",
	"json_array_elements_text": "json",
	"json_each":                "json",
	"json_each_text":           "json",
	"json_object_keys":         "json",
	"json_to_record":           "json",
	"json_to_recordset":        "json",

	"jsonb_array_elements":      "jsonb",
	"jsonb_array_elements_text": "jsonb",
	"jsonb_each":                "jsonb",
	"jsonb_each_text":           "jsonb",
	"jsonb_object_keys":         "jsonb",
	"jsonb_to_record":           "jsonb",
	"jsonb_to_recordset":        "jsonb",
	"jsonb_path_query":          "jsonb,jsonpath jsonb,jsonpath,jsonb jsonb,jsonpath,jsonb,bool",

	"aclexplode":                         "_aclitem",
	"pg_control_system":                  "",
	"pg_create_logical_replication_slot": "name,name name,name,bool name,name,bool,bool",
	"pg_get_publication_tables":          "text",
	"pg_identify_object":                 "oid,oid,int4",
	"pg_listening_channels":              "",
	"pg_options_to_table":                "_text",
	"pg_partition_ancestors":             "regclass",
	"pg_partition_tree":                  "regclass",
	"pg_replication_slot_advance":        "name,pg_lsn",

	"each":  "hstore",
	"skeys": "hstore",
	"svals": "hstore",
}

// hasSeriesSignature reports whether a set-returning function takes exactly the given types.
func hasSeriesSignature(name string, types []datum.Type) bool {
	signatures, ok := seriesSignatures[name]
	if !ok {
		return false
	}
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = t.Name()
	}
	return slices.Contains(strings.Split(signatures, " "), strings.Join(names, ","))
}

// outputColumnNames returns the names of a set-returning function's output columns, or nil if the function does not
// name them.
func outputColumnNames(e ast.Node) []string {
	call, ok := e.(*ast.Call)
	if !ok {
		return nil
	}
	if f := bundled.SetFunction(call.Name); f != nil {
		return f.Columns
	}
	switch call.Name {
	case "_pg_expandarray":
		return []string{"x", "n"}
	case "json_each", "json_each_text", "jsonb_each", "jsonb_each_text":
		return []string{"key", "value"}
	case "json_array_elements", "json_array_elements_text", "jsonb_array_elements", "jsonb_array_elements_text":
		return []string{"value"}
	case "pg_options_to_table":
		return []string{"option_name", "option_value"}
	case "aclexplode":
		return []string{"grantor", "grantee", "privilege_type", "is_grantable"}
	case "pg_identify_object":
		return []string{"type", "schema", "name", "identity"}
	case "pg_get_publication_tables":
		return []string{"relid", "attrs", "qual"}
	case "pg_create_logical_replication_slot":
		return []string{"slot_name", "lsn"}
	case "pg_replication_slot_advance":
		return []string{"slot_name", "end_lsn"}
	case "pg_control_system":
		return []string{"pg_control_version", "catalog_version_no", "system_identifier", "pg_control_last_modified"}
	case "pg_partition_ancestors":
		return []string{"relid"}
	case "pg_partition_tree":
		return []string{"relid", "parentrelid", "isleaf", "level"}
	}
	return nil
}

// arrayEquivalents lists the set-returning functions that are implemented by unnesting arrays. It maps each to the
// functions that build those arrays, one per output column.
var arrayEquivalents = map[string][]string{
	"string_to_table": {"string_to_array"}, "regexp_split_to_table": {"regexp_split_to_array"}, "regexp_matches": {"regexp_all"},
	"json_array_elements": {"json_elements"}, "json_array_elements_text": {"json_elements_text"}, "json_object_keys": {"json_keys"},
	"jsonb_array_elements": {"jsonb_elements"}, "jsonb_array_elements_text": {"jsonb_elements_text"}, "jsonb_object_keys": {"jsonb_keys"}, "jsonb_path_query": {"jsonb_path_list"},
	"json_each": {"json_names", "json_values"}, "json_each_text": {"json_names", "json_texts"},
	"jsonb_each": {"jsonb_names", "jsonb_values"}, "jsonb_each_text": {"jsonb_names", "jsonb_texts"},
}

// unnestArrayEquivalents binds a call of a function whose columns are the elements of the results of the named functions.
func (b *ExprBinder) unnestArrayEquivalents(call *ast.Call, args []expr.Expr, functions []string) ([]*plan.Series, error) {
	var list []*plan.Series
	for _, name := range functions {
		array, err := expr.NewFunction(name, args...)
		if pgerror.HasCode(err, pgerror.UndefinedFunction) {
			return nil, undefinedFunctionError(call.Name, call, args)
		}
		if err == nil {
			array, err = b.collations.withCType(b.collations.inputs, array)
		}
		if err != nil {
			return nil, resolve.WithErrorPosition(err, call, call.Args)
		}
		s, err := unnestSeries(call, array)
		if err != nil {
			return nil, err
		}
		if name == "regexp_all" {
			s.Type = datum.TextArray
		}
		list = append(list, s)
	}
	return list, nil
}

// series binds a set-returning function call and returns one plan.Series per output column.
func (b *ExprBinder) series(call *ast.Call, p *ClauseContext) ([]*plan.Series, error) {
	call, err := normalizeCall(call)
	if err != nil {
		return nil, err
	}
	if err := rejectAggregateSyntax(call); err != nil {
		return nil, err
	}
	args, err := b.list(call.Args, p)
	if err != nil {
		return nil, err
	}
	if functions := arrayEquivalents[call.Name]; functions != nil {
		return b.unnestArrayEquivalents(call, args, functions)
	}
	if f := bundled.SetFunction(call.Name); f != nil {
		if !b.Names.HasFunction(call) {
			return nil, undefinedFunctionError(call.Schema+"."+call.Name, call, args)
		}
		return b.unnestArrayEquivalents(call, args, f.Arrays)
	}
	if isTextSearchSeries(call, args) {
		return b.textSearchSeries(call, args)
	}
	one := func(s *plan.Series, err error) ([]*plan.Series, error) { return []*plan.Series{s}, err }
	switch call.Name {
	case "check_table":
		lines, err := expr.NewFunction(plan.VirtualSchema+"."+call.Name, args...)
		if err != nil {
			return nil, resolve.WithErrorPosition(err, call, call.Args)
		}
		return one(unnestSeries(call, lines))
	case "json_populate_recordset", "jsonb_populate_recordset":
		return one(b.populateRecordset(call, args, p))
	case "generate_series":
		return one(generateSeries(call, args))
	case "generate_subscripts":
		if len(args) == 2 {
			return one(generateSubscripts(call, args[0], args[1]))
		}
		if len(args) == 3 {
			return one(generateSubscriptsReversible(call, args[0], args[1], args[2]))
		}
	case "_pg_expandarray":
		if len(args) != 1 {
			return nil, undefinedFunctionError(call.Name, call, args)
		}
		values, err := unnestSeries(call, args[0])
		if err != nil {
			return nil, err
		}
		count, err := expr.NewFunction("cardinality", args[0])
		if err != nil {
			return nil, resolve.At(err, call)
		}
		places, err := generateSeries(call, []expr.Expr{expr.NewConst(datum.NewInt(1), datum.Int4), count})
		return []*plan.Series{values, places}, err
	case "pg_get_publication_tables", "pg_create_logical_replication_slot", "pg_replication_slot_advance":
		return b.replicationSeries(call, args)
	case "pg_control_system":
		return b.controlSystemSeries(call, args)
	case "pg_listening_channels":
		if len(args) > 0 {
			return nil, undefinedFunctionError(call.Name, call, args)
		}
		names, err := expr.NewFunction("pg_listening_channels.all")
		if err != nil {
			return nil, resolve.At(err, call)
		}
		return one(unnestSeries(call, names))
	case "pg_options_to_table", "aclexplode", "pg_identify_object", "pg_partition_ancestors", "pg_partition_tree":
		fields := outputColumnNames(call)
		list := make([]*plan.Series, len(fields))
		for i, field := range fields {
			part, err := expr.NewFunction(call.Name+"."+field, args...)
			if err == nil && !part.Type().IsArray() { // a scalar result yields a single row
				part, err = expr.NewArray(b.Ctx, part)
			}
			if err != nil {
				return nil, resolve.WithErrorPosition(err, call, call.Args)
			}
			if list[i], err = unnestSeries(call, part); err != nil {
				return nil, err
			}
		}
		return list, nil
	case "unnest":
		if len(args) == 0 {
			return nil, undefinedFunctionError(call.Name, call, args)
		}
		list := make([]*plan.Series, len(args))
		for i, a := range args {
			if list[i], err = unnestSeries(call, a); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	if strings.Contains(call.Name, "_to_record") {
		return nil, pgerror.New(pgerror.SyntaxError, "a column definition list is required for functions returning \"record\"").At(call.Position())
	}
	return nil, pgerror.NotSupported("function %s", call.Name).At(call.Position())
}

// replicationSeries binds the functions of publications and replication slots that return rows.
func (b *ExprBinder) replicationSeries(call *ast.Call, args []expr.Expr) (list []*plan.Series, err error) {
	if len(args) == 0 {
		return nil, undefinedFunctionError(call.Name, call, args)
	}
	for _, field := range outputColumnNames(call) {
		var part expr.Expr
		switch field {
		case "qual": // there are no row filters, and a short series is padded with NULL
			return append(list, emptySeries(datum.NodeTree)...), nil
		case "slot_name":
			part, err = expr.NewCast(args[0], datum.Name)
		default:
			part, err = expr.NewFunction(call.Name+"."+field, args...)
			if pgerror.HasCode(err, pgerror.UndefinedFunction) {
				return nil, undefinedFunctionError(call.Name, call, args)
			}
		}
		if err == nil && !part.Type().IsArray() {
			part, err = expr.NewArray(b.Ctx, part)
		}
		if err != nil {
			return nil, resolve.WithErrorPosition(err, call, call.Args)
		}
		s, err := unnestSeries(call, part)
		if err != nil {
			return nil, err
		}
		if list = append(list, s); field == "attrs" {
			s.Type = datum.Int2Vector
		}
	}
	return list, nil
}

// controlSystemSeries binds pg_control_system. There is no control file, so all columns but the identifier are NULL.
func (b *ExprBinder) controlSystemSeries(call *ast.Call, args []expr.Expr) ([]*plan.Series, error) {
	if len(args) > 0 {
		return nil, undefinedFunctionError(call.Name, call, args)
	}
	id, err := expr.NewFunction("pg_control_system.system_identifier")
	if err == nil {
		id, err = expr.NewArray(b.Ctx, id)
	}
	if err != nil {
		return nil, resolve.At(err, call)
	}
	list := emptySeries(datum.Int4, datum.Int4, datum.Int8, datum.TimestampTZ) // a short series is padded with NULL
	list[2], err = unnestSeries(call, id)
	return list, err
}

// unnestSeries returns the series for unnest(array).
func unnestSeries(call *ast.Call, array expr.Expr) (*plan.Series, error) {
	if call.Name == "unnest" && array.Type().IsMultirange() {
		var err error
		if array, err = expr.NewFunction("unnest.ranges", array); err != nil {
			return nil, resolve.At(err, call)
		}
	}
	t := array.Type()
	elem, ok := t.Elem()
	if !ok {
		if t == datum.Unknown {
			return nil, pgerror.New("42725", "function unnest(unknown) is not unique").
				WithHint("Could not choose a best candidate function. You might need to add explicit type casts.").At(call.Position())
		}
		return nil, undefinedFunctionError(call.Name, call, []expr.Expr{array})
	}
	if !elem.Is(datum.Record) { // see rowTypeRegistry
		elem.Mod = -1
	}
	return &plan.Series{Kind: plan.Unnest, Args: []expr.Expr{array}, Type: elem}, nil
}

// emptySeries returns one series without rows for each of the given column types.
func emptySeries(types ...datum.Type) (list []*plan.Series) {
	for _, t := range types {
		array, _ := t.Array()
		none := expr.NewConst(datum.NewArray(t, nil), array)
		list = append(list, &plan.Series{Kind: plan.Unnest, Args: []expr.Expr{none}, Type: t})
	}
	return list
}

// generateSubscripts binds generate_subscripts(array, dimension).
func generateSubscripts(call *ast.Call, array, dimension expr.Expr) (*plan.Series, error) {
	ends := make([]expr.Expr, 2)
	for i, name := range [...]string{"array_lower", "array_upper"} {
		var err error
		if ends[i], err = expr.NewFunction(name, array, dimension); err != nil {
			return nil, resolve.WithErrorPosition(err, call, call.Args)
		}
	}
	return generateSeries(call, ends)
}

// generateSubscriptsReversible binds generate_subscripts(array, dimension, reverse).
func generateSubscriptsReversible(call *ast.Call, array, dimension, reverse expr.Expr) (*plan.Series, error) {
	s, err := generateSubscripts(call, array, dimension)
	if err != nil {
		return nil, err
	}
	if !expr.CanCoerce(reverse.Type(), datum.Bool, expr.Implicit) {
		return nil, undefinedFunctionError(call.Name, call, []expr.Expr{array, dimension, reverse})
	}
	if reverse, err = expr.Coerce(reverse, datum.Bool, expr.Implicit); err != nil {
		return nil, resolve.At(err, call)
	}
	number := func(n int64) expr.Expr { return expr.NewConst(datum.NewInt(n), datum.Int4) }
	up, down := []expr.Expr{s.Args[0], s.Args[1], number(1)}, []expr.Expr{s.Args[1], s.Args[0], number(-1)}
	s.Args = make([]expr.Expr, len(up))
	for i := range up {
		ways := []expr.When{{Cond: expr.NewBool(true), Then: down[i]}, {Cond: expr.NewBool(false), Then: up[i]}}
		if s.Args[i], err = expr.NewCase(reverse, ways, nil); err != nil {
			return nil, resolve.At(err, call)
		}
	}
	return s, nil
}

// generateSeries binds generate_series. Like PostgreSQL, it picks the narrowest integer, numeric or timestamp type
// to which all arguments can be implicitly cast.
func generateSeries(call *ast.Call, args []expr.Expr) (*plan.Series, error) {
	if len(args) < 2 || len(args) > 3 {
		return nil, undefinedFunctionError(call.Name, call, args)
	}
	if !slices.ContainsFunc(args, func(a expr.Expr) bool { return a.Type() != datum.Unknown }) {
		err := undefinedFunctionError(call.Name, call, args)
		err.Code, err.Message = pgerror.AmbiguousFunction, strings.Replace(err.Message, "does not exist", "is not unique", 1)
		return nil, err.WithHint("Could not choose a best candidate function. You might need to add explicit type casts.")
	}
	for _, t := range []datum.Type{datum.Int4, datum.Int8, datum.Numeric, datum.Timestamp, datum.TimestampTZ} {
		step := t
		if t.IsDateTime() {
			has := func(a expr.Expr) bool { return a.Type().Is(t) }
			if len(args) != 3 || t == datum.Timestamp && !slices.ContainsFunc(args, has) { // timestamptz is preferred
				continue
			}
			step = datum.Interval
		}
		if !seriesFits(args, t, step) {
			continue
		}
		for i := range args {
			to := t
			if i == 2 {
				to = step
			}
			var err error
			if args[i], err = expr.Coerce(args[i], to, expr.Implicit); err != nil {
				return nil, resolve.WithErrorPosition(err, call, call.Args)
			}
		}
		return &plan.Series{Kind: plan.GenerateSeries, Args: args, Type: t}, nil
	}
	return nil, undefinedFunctionError(call.Name, call, args)
}

func seriesFits(args []expr.Expr, t, step datum.Type) bool {
	for i, a := range args {
		to := t
		if i == 2 {
			to = step
		}
		if !expr.CanCoerce(a.Type(), to, expr.Implicit) {
			return false
		}
	}
	return true
}
