package tables

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/bind"
)

// ConvertTexts converts the query of a view, or each condition of a table's policies.
func (a *Alterer) ConvertTexts(wanted func(*bind.Bindings) bool) (converted bool, _ error) {
	if v := a.Base.View; v != nil {
		stored, err := a.Binder.ConvertTogether(wanted, catalog.StoredText{View: v, Table: a.Base})
		if stored != nil {
			a.Table.View = WithQuery(a.Table.View, stored[0])
		}
		return stored != nil, err
	}
	err := a.EachPolicyCondition(func(p *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error {
		if (*c).Names == nil {
			return nil
		}
		stored, err := a.Binder.ConvertTogether(wanted, catalog.StoredText{View: (*c).Source(), Table: a.Base})
		if stored != nil {
			*c, converted = catalog.ConditionOf(stored[0]), true
			SetPolicyDependencies(a.Binder, p)
		}
		return err
	})
	return converted, err
}
