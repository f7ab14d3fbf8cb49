package expr

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Domain checks that the value of Arg satisfies the constraints of a domain. Its type is the domain's base type.
type Domain struct {
	Arg    Expr
	OID    uint32 // the domain, or its array type to check each element
	Checks []DomainCheck
	ext    treeExtent
}

// DomainValue is the name of the column that represents VALUE in a domain's constraints.
const DomainValue = "domain.VALUE"

// DomainCheck is a constraint of a domain. An empty Name means NOT NULL.
type DomainCheck struct {
	Name string
	Cond Expr // reads the value as column 0; contains no Domain nodes
}

// NewDomain builds a node that enforces a domain's constraints. Evaluation fails with 23502 or 23514 if the value
// violates one.
func NewDomain(arg Expr, oid uint32, checks []DomainCheck) (Expr, error) {
	parts := []Expr{arg}
	for _, c := range checks {
		parts = append(parts, c.Cond)
	}
	d, err := extentOver(parts...)
	own, _ := extentOver(arg)
	d.traits = own.traits // the constraints are not children
	return &Domain{Arg: arg, OID: oid, Checks: checks, ext: d}, err
}

// Type returns the domain's base type.
func (e *Domain) Type() datum.Type { return e.Arg.Type() }

// Eval evaluates the argument and checks the constraints in order.
func (e *Domain) Eval(env *Env) (datum.Datum, error) {
	v, err := e.Arg.Eval(env)
	if err != nil {
		return v, err
	}
	row := env.Row
	defer func() { env.Row = row }()
	domain, isArray := datum.Type{OID: e.OID, Mod: -1}.Elem()
	if !isArray {
		env.Row = []datum.Datum{v}
		return v, e.test(env, datum.Type{OID: e.OID, Mod: -1})
	}
	if v.IsNull() {
		return v, nil
	}
	elems, work := v.Array().Elems, int64(0)
	for _, c := range e.Checks {
		work += datum.SlotBytes * int64(1+Size(c.Cond))
	}
	for i := 0; i < len(elems) && err == nil; i++ {
		if env.Row, err = elems[i:i+1:i+1], env.Spend(work); err == nil {
			err = e.test(env, domain)
		}
	}
	return v, err
}

// test returns the error for the first constraint that env.Row[0] violates.
func (e *Domain) test(env *Env, domain datum.Type) error {
	for _, c := range e.Checks {
		if c.Name == "" {
			if env.Row[0].IsNull() {
				e := pgerror.New(pgerror.NotNullViolation, "domain %s does not allow null values", domain)
				e.DataType = domain.String()
				return e
			}
			continue
		}
		ok, null, err := EvalBool(c.Cond, env)
		if err != nil {
			return err
		}
		if !ok && !null {
			e := pgerror.New(pgerror.CheckViolation, "value for domain %s violates check constraint \"%s\"", domain, c.Name)
			e.DataType, e.Constraint = domain.String(), c.Name
			return e
		}
	}
	return nil
}

func (e *Domain) children() []Expr { return []Expr{e.Arg} }

func (e *Domain) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return NewDomain(c[0], e.OID, e.Checks)
}

func (e *Domain) extent() treeExtent { return e.ext }

func (e *Domain) format(p *printer) {
	p.open()
	p.operand(e.Arg, e)
	p.close()
	p.put("::", p.sqlType(datum.Type{OID: e.OID, Mod: -1}))
}

func (e *Domain) appendHead(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, tagDomain), uint64(e.OID))
	dst = binary.AppendUvarint(dst, uint64(len(e.Checks)))
	for _, c := range e.Checks {
		dst = Append(wire.AppendBytes(dst, c.Name), c.Cond)
	}
	return dst
}

func (r *decoder) domainHead() func([]Expr) (Expr, error) {
	oid, n := r.Uvarint(), r.index()
	if n > r.Len() || oid > 1<<32-1 || r.inDomain {
		r.Fail(malformed())
		return nil
	}
	r.inDomain = true // forbid nested domains, since the depth count restarts in a constraint
	defer func() { r.inDomain = false }()
	checks := make([]DomainCheck, n)
	for i := range checks {
		checks[i].Name = r.Text()
		checks[i].Cond = r.expr(1)
		if cond := checks[i].Cond; (cond == nil) != (checks[i].Name == "") || cond != nil && cond.Type() != datum.Bool {
			r.Fail(malformed())
			return nil
		}
	}
	return withChildCount(1, func(k []Expr) (Expr, error) { return NewDomain(k[0], r.oids.oid(uint32(oid)), checks) })
}
