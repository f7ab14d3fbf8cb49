package tables

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// CreateSequence binds CREATE SEQUENCE.
func CreateSequence(b *core.Binder, s *ast.CreateSequence) (*plan.Plan, error) {
	schema, err := RelationCreationSchema(b, s.Name, s.Persistence, s.Position())
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	out := &plan.ChangeDefinitions{}
	p := &plan.Plan{Tag: "CREATE SEQUENCE", Root: out}
	b.Privileges.RequireSchema(schema, privilege.Create)
	if RelationExists(b, catalog.QualifiedName{Schema: schema, Name: s.Name.Name}) {
		if !s.IfNotExists {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name.Name)
		}
		out.Notices = []plan.Notice{plan.ExistsNotice(s.Name.Name)}
		return p, nil
	}
	d := catalog.Definition{Class: catalog.SequenceClass, Schema: schema, Name: s.Name.Name, Sequence: catalog.NewSequence(datum.Int8)}
	if err := setSequence(b, &d, &s.Options, true); err != nil {
		return nil, err
	}
	out.Change = catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}
	return p, nil
}

// namedSequence looks up a sequence. If it does not exist and ifExists is true, it returns a notice instead.
func namedSequence(b *core.Binder, n ast.TableName, ifExists bool) (*catalog.Definition, *plan.Notice, error) {
	t, err := b.Names.LookupForDDL(n)
	switch e := pgerror.As(err); {
	case e != nil && ifExists && IsMissingRelation(err):
		skipped := core.SkipNotice(`relation "%s" does not exist`, resolve.QualifiedName(n))
		return nil, &skipped, nil
	case err != nil:
		return nil, nil, resolve.WithoutPosition(err)
	case t.Sequence == nil:
		return nil, nil, pgerror.New(pgerror.WrongObjectType, "%q is not a sequence", n.Name)
	}
	return t.Sequence, nil, nil
}

// AlterSequence binds ALTER SEQUENCE.
func AlterSequence(b *core.Binder, s *ast.AlterSequence) (*plan.Plan, error) {
	p := &plan.Plan{Tag: "ALTER SEQUENCE"}
	old, skipped, err := namedSequence(b, s.Name, s.IfExists)
	if err != nil || skipped != nil {
		p.Root = &plan.ChangeDefinitions{Notices: noticesOf(skipped)}
		return p, err
	}
	b.Privileges.RequireOwnership(old.OID, catalog.SequenceClass)
	next := *old
	var notice *plan.Notice
	switch {
	case s.Parameters != nil:
		if notice, err = setSequenceParameters(b, &next, s.Parameters); err != nil {
			return nil, err
		}
	case s.Owner != nil:
		change, err := b.ChangeOwnerInSchema(old.Schema, old.OID, catalog.SequenceClass, *s.Owner)
		if err == nil && len(change.Change.Set) > 0 && old.Sequence.Owner.Table != 0 {
			return nil, errOwnedSequence(b, "cannot change owner of sequence \""+old.Name+"\"", old)
		}
		p.Root = change
		return p, err
	case s.Rename != nil:
		next.Name = s.Rename.Name
		b.Privileges.RequireSchema(old.Schema, privilege.Create)
		if RelationExists(b, next.FullName()) {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", next.Name)
		}
	case s.Schema != nil:
		schema, err := b.SetSchemaTarget("sequence", old.FullName(), s.Schema.Name)
		if err != nil {
			return nil, err
		}
		if old.Sequence.Owner.Table != 0 {
			return nil, errOwnedSequence(b, "cannot move an owned sequence into another schema", old)
		}
		if next.Schema = schema.ID; RelationExists(b, next.FullName()) && next.Schema != old.Schema {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists in schema %q", next.Name, schema.Name)
		}
		b.Privileges.RequireSchema(schema.ID, privilege.Create)
	default:
		changed := *old.Sequence
		next.Sequence = &changed
		if err := setSequence(b, &next, s.Options, false); err != nil {
			return nil, err
		}
	}
	p.Root = &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{next}}, Notices: noticesOf(notice)}
	return p, nil
}

func noticesOf(n *plan.Notice) []plan.Notice {
	if n == nil {
		return nil
	}
	return []plan.Notice{*n}
}

// errOwnedSequence returns the error for an operation that is not allowed on a sequence owned by a column.
func errOwnedSequence(b *core.Binder, what string, d *catalog.Definition) error {
	message := pgerror.New(pgerror.FeatureNotSupported, "%s", what)
	if t := b.Config.Catalog.TableByOID(d.Sequence.Owner.Table); t != nil {
		message.WithDetail("Sequence %q is linked to table %q.", d.Name, t.Name)
	}
	return message
}

// setSequence applies all options, including OWNED BY, to d. It modifies d in place, so d must be the statement's
// own copy. fresh is true for a new sequence.
func setSequence(b *core.Binder, d *catalog.Definition, o *ast.SequenceOptions, fresh bool) error {
	if err := applySequenceOptions(b, d.Sequence, o, fresh); err != nil {
		return err
	}
	if o.Owner == nil {
		return nil
	}
	if d.Sequence.Identity {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot change ownership of identity sequence")
	}
	if len(o.Owner) == 0 {
		d.Sequence.Owner = catalog.ColumnRef{}
		return nil
	}
	if len(o.Owner) == 1 {
		return pgerror.New(pgerror.SyntaxError, "invalid OWNED BY option").WithHint("Specify OWNED BY table.column or OWNED BY NONE.")
	}
	column := o.Owner[len(o.Owner)-1]
	name := ast.TableName{Pos: column.Pos, Name: o.Owner[len(o.Owner)-2].Name}
	if len(o.Owner) > 2 {
		name.Schema = o.Owner[len(o.Owner)-3].Name
	}
	t, err := b.Names.LookupAlterable(name)
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	role := b.Config.Role
	if !fresh {
		role = b.Config.Catalog.Entry(d.OID, catalog.SequenceClass).Owner
	}
	switch {
	case b.Config.Catalog.Entry(t.OID, catalog.TableClass).Owner != role:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "sequence must have same owner as table it is linked to")
	case t.Schema != d.Schema:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "sequence must be in same schema as table it is linked to")
	}
	i, err := bind.ColumnByName(t, column)
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	d.Sequence.Owner = catalog.ColumnRef{Table: t.OID, Column: i + 1}
	return nil
}

// applySequenceOptions applies the options that do not refer to other objects, following PostgreSQL's rules.
func applySequenceOptions(b *core.Binder, s *catalog.Sequence, o *ast.SequenceOptions, fresh bool) error {
	v, err := sequenceValues(o)
	if err != nil {
		return err
	}
	invalid := func(format string, args ...any) error {
		return pgerror.New(pgerror.InvalidParameterValue, format, args...)
	}
	freeMin, freeMax := fresh, fresh // whether the bounds default to those of the type
	if o.Type != nil {
		t, err := b.Names.TypeName(*o.Type)
		if err != nil {
			return err
		}
		if !t.IsInteger() {
			return invalid("sequence type must be smallint, integer, or bigint")
		}
		freeMin = freeMin || s.Min == -catalog.MaxOf(s.Type)-1
		freeMax = freeMax || s.Max == catalog.MaxOf(s.Type)
		s.Type = t
	}
	if n, ok := v["increment"]; ok {
		if s.Increment = n; n == 0 {
			return invalid("INCREMENT must not be zero")
		}
	}
	if n, ok := v["cycle"]; ok {
		s.Cycle = n != 0
	}
	typeMin, typeMax := -catalog.MaxOf(s.Type)-1, catalog.MaxOf(s.Type)
	set := func(name string, field *int64, free bool, ascending, descending int64) error {
		n, given := v[name]
		_, reset := v["no "+name]
		switch {
		case given:
			*field = n
		case (free || reset) && s.Increment > 0:
			*field = ascending
		case free || reset:
			*field = descending
		}
		if *field < typeMin || *field > typeMax {
			return invalid("%s (%d) is out of range for sequence data type %s", map[string]string{"minvalue": "MINVALUE", "maxvalue": "MAXVALUE"}[name], *field, s.Type)
		}
		return nil
	}
	if err := cmp.Or(set("maxvalue", &s.Max, freeMax, typeMax, -1), set("minvalue", &s.Min, freeMin, 1, typeMin)); err != nil {
		return err
	}
	if s.Min >= s.Max {
		return invalid("MINVALUE (%d) must be less than MAXVALUE (%d)", s.Min, s.Max)
	}
	if n, ok := v["start"]; ok {
		s.Start = n
	} else if fresh && s.Increment > 0 {
		s.Start = s.Min
	} else if fresh {
		s.Start = s.Max
	}
	if err := s.CheckBounds("START", s.Start); err != nil {
		return err
	}
	_, again := v["again"]
	if n, ok := v["restart"]; ok || fresh || again {
		if s.State, s.First = 0, s.Start; ok {
			s.First = n
		}
		if err := s.CheckBounds("RESTART", s.First); err != nil {
			return err
		}
	}
	s.First = min(max(s.First, s.Min), s.Max) // matters only before the first nextval or setval
	if n, ok := v["cache"]; ok {
		if s.Cache = n; n <= 0 {
			return invalid("CACHE (%d) must be greater than zero", n)
		}
	}
	return applySequenceParameters(b, s, o.Parameters, false)
}

// sequenceValues returns the numeric values of the options, keyed by option name. RESTART without a value has the
// key "again".
func sequenceValues(o *ast.SequenceOptions) (map[string]int64, error) {
	v, seen := make(map[string]int64), make(map[string]bool)
	for _, x := range o.Values {
		about := x.Name
		if len(about) > 3 && about[:3] == "no " {
			about = about[3:]
		}
		if seen[about] {
			return nil, pgerror.New(pgerror.SyntaxError, "conflicting or redundant options").At(x.Position())
		}
		seen[about] = true
		l, ok := x.Value.(*ast.Literal)
		switch {
		case x.Name == "cycle":
			v["cycle"] = 1
		case x.Name == "no cycle":
			v["cycle"] = 0
		case x.Name == "restart" && !ok:
			v["again"] = 0
		case !ok:
			v[x.Name] = 0
		default:
			n, err := strconv.ParseInt(l.Text, 10, 64)
			if err != nil {
				return nil, pgerror.New(pgerror.NumericValueOutOfRange, "value %q is out of range for type bigint", l.Text)
			}
			v[x.Name] = n
		}
	}
	return v, nil
}

// serialSequence returns the definition of the sequence to create for a serial or identity column.
func (d *Builder) serialSequence(c *catalog.Column, o *ast.SequenceOptions) (*catalog.Definition, error) {
	out := &catalog.Definition{Class: catalog.SequenceClass, Schema: d.Table.Schema, Name: MakeObjectName(d.Table.Name, c.Name, "seq"), Sequence: catalog.NewSequence(c.Type)}
	d.Binder.NewSequences = append(d.Binder.NewSequences, out)
	if o == nil {
		return out, nil
	}
	if o.Owner != nil || o.Type != nil {
		return nil, pgerror.NotSupported("AS or OWNED BY for the sequence of an identity column")
	}
	if o.Name != nil {
		out.Name = o.Name.Name
		if RelationExists(d.Binder, out.FullName()) {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", out.Name)
		}
	}
	return out, applySequenceOptions(d.Binder, out.Sequence, o, true)
}

// nextvalSequence returns the sequence if e is just a call of nextval on an existing sequence, and nil otherwise.
func nextvalSequence(b *core.Binder, e ast.Expr) *catalog.Definition {
	call, ok := e.(*ast.Call)
	if !ok || call.Name != "nextval" || len(call.Args) != 1 {
		return nil
	}
	arg := call.Args[0]
	if cast, ok := arg.(*ast.Cast); ok && cast.Type.Name == "regclass" {
		arg = cast.X
	}
	l, ok := arg.(*ast.Literal)
	if !ok || l.Kind != ast.String {
		return nil
	}
	parts, err := pgcatalog.SplitName(l.Text)
	if err != nil || len(parts) > 2 {
		return nil
	}
	name := ast.TableName{Name: parts[len(parts)-1]}
	if len(parts) > 1 {
		name.Schema = parts[0]
	}
	t, err := b.Names.Lookup(name)
	if err != nil {
		return nil
	}
	return t.Sequence
}

// CheckSequencesExist fails if a default names a sequence that neither exists nor is created by the statement.
func CheckSequencesExist(b *core.Binder) error {
	for _, l := range b.NamedSequences {
		parts := SplitName(l.Text)
		if len(parts) > 0 && slices.ContainsFunc(b.NewSequences, func(d *catalog.Definition) bool { return d.Name == parts[len(parts)-1] }) {
			continue
		}
		if _, err := expr.ReadLiteral(l.Text, datum.RegClass, b.Config.Format); err != nil {
			return resolve.At(err, l)
		}
	}
	return nil
}

// ResolveSequenceOIDs replaces the sequence names in a default with OIDs, because sequences can be renamed and other sessions
// have other search paths. The sequences that the statement has yet to create are returned as catalog.DefaultExpr.NewSequences.
func ResolveSequenceOIDs(b *core.Binder, x expr.Expr) (_ expr.Expr, missing map[string]string, err error) {
	missing = map[string]string{}
	x, err = catalog.BindSequences(x, func(literal string) object.OID {
		class, err := expr.ReadLiteral(literal, datum.RegClass, b.Config.Format)
		if err == nil {
			return object.OID(class.Int())
		}
		if parts := SplitName(literal); parts != nil {
			missing[literal] = parts[len(parts)-1]
		}
		return 0
	})
	if len(missing) == 0 || !b.Config.Catalog.Cluster.Has(format.BoundDefinitions) {
		missing = nil
	}
	return x, missing, cmp.Or(err, b.Budget.Interrupted())
}

// SplitName returns the parts of a qualified name in a literal, or nil if it is malformed.
func SplitName(literal string) []string {
	parts, _ := pgcatalog.SplitName(literal)
	return parts
}
