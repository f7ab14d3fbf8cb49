package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

func isTenantOption(o ast.Option) bool { return o.Name == catalog.TenantOption }

// SetTenantOption applies the option tenant to t if the list has it, and returns the other options. Any table can have it,
// whatever its placement.
func SetTenantOption(b *core.Binder, t *catalog.Table, list []ast.Option) ([]ast.Option, error) {
	err := core.EachOption(list, func(o *core.OptionItem) error {
		if o.Name != catalog.TenantOption {
			return nil
		}
		if o.Text != catalog.TenantShared {
			return o.ErrInvalid("").WithHint("The only valid value is %q.", catalog.TenantShared)
		}
		if err := b.Config.Catalog.Cluster.Require(format.SharedTables, "option %q", o.Name); err != nil {
			return err
		}
		t.Shared = true
		return nil
	})
	return slices.DeleteFunc(slices.Clone(list), isTenantOption), err
}

// alterTenantOption sets or resets the option tenant if x has it. It returns the rest of x, or nil if nothing is left to do.
func (a *Alterer) alterTenantOption(x *ast.SetOptions) (_ *ast.SetOptions, err error) {
	if !slices.ContainsFunc(x.Options, isTenantOption) {
		return x, nil
	}
	a.Changed = true
	rest := *x
	if x.Reset {
		a.Table.Shared = false
		rest.Options = slices.DeleteFunc(slices.Clone(x.Options), isTenantOption)
	} else {
		rest.Options, err = SetTenantOption(a.Binder, a.Table, x.Options)
	}
	if err != nil || len(rest.Options) == 0 {
		return nil, err
	}
	return &rest, nil
}
