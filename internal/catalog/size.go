package catalog

// Size estimates the size of a table's definition in bytes.
func (t *Table) Size() int {
	size := len(t.Name) + len(t.KeyName)
	for i := range t.Columns {
		c := &t.Columns[i]
		size += len(c.Name) + len(c.Missing)
		for _, value := range []*DefaultExpr{c.Default, c.Generated} {
			if value != nil {
				size += len(value.Text) + len(value.Expr)
			}
		}
		if c.Domain != nil {
			size += ChecksSize(c.Domain.Checks)
		}
	}
	size += ChecksSize(t.Checks)
	for i := range t.Indexes {
		x := &t.Indexes[i]
		size += len(x.Name) + 16*(len(x.Keys)+len(x.Include)) + conditionSize(x.Where)
		for j := range x.Keys {
			size += conditionSize(x.Keys[j].Value)
		}
	}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		size += len(k.Name) + 16*len(k.Columns)
	}
	for i := range t.Security.Policies {
		p := &t.Security.Policies[i]
		size += len(p.Name) + 8*len(p.Roles)
		size += conditionSize(p.Using) + conditionSize(p.Check)
	}
	for i := range t.Triggers {
		g := &t.Triggers[i]
		size += len(g.Name) + len(g.OldTable) + len(g.NewTable) + 8*len(g.Columns) + conditionSize(g.When)
		for _, arg := range g.Args {
			size += len(arg) + 4
		}
	}
	if v := t.View; v != nil {
		size += textSize(v.Text, v.Uses)
		for _, n := range v.Names {
			size += namesSize(&n)
		}
	}
	for name, value := range t.Placement.Options {
		size += len(name) + len(value)
	}
	return size
}

func conditionSize(c *StoredExpr) int {
	if c == nil {
		return 0
	}
	size := len(c.Text) + textSize(c.Parts, c.Uses) + len(c.Expr)
	for i := range c.Names {
		size += namesSize(&c.Names[i])
	}
	return size
}

func namesSize(n *ReferencedTable) int {
	size := len(n.Name) + 8*len(n.Used)
	for _, column := range n.Columns {
		size += len(column)
	}
	return size
}

// textSize returns the size of a stored query text that is split at its name references.
func textSize(parts []string, uses []NameReference) (size int) {
	for _, part := range parts {
		size += len(part)
	}
	for _, u := range uses {
		size += len(u.Text) + len(u.Function) + len(u.Value)
	}
	return size
}

// Size estimates the size of a routine's definition in bytes.
func (r *Routine) Size() int {
	size := len(r.Source)
	for _, v := range r.Body.Each() {
		size += len(v.AsStored())
	}
	for _, a := range r.Args {
		size += 16 + len(a.Name) + len(a.Default) + len(a.DefaultExpr)
	}
	for _, s := range r.Settings {
		size += len(s)
	}
	if r.Aggregate != nil && r.Aggregate.Initial != nil {
		size += len(*r.Aggregate.Initial)
	}
	return size
}

// Size estimates the size of a domain's definition in bytes.
func (d *Domain) Size() int {
	size := 0
	if d.Default != nil {
		size += len(d.Default.Text) + len(d.Default.Expr)
	}
	return size + ChecksSize(d.Checks)
}

// ChecksSize estimates the size of check constraints in bytes.
func ChecksSize(list []CheckConstraint) int {
	size := 0
	for _, c := range list {
		size += len(c.Name) + len(c.Text) + len(c.Expr)
	}
	return size
}
