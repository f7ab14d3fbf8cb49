package tables

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// setSequenceParameters applies ALTER SEQUENCE ... SET (...) or RESET (...) to d, which must be the statement's own
// copy. It returns a notice if local_to_group is set but has no effect yet.
func setSequenceParameters(b *core.Binder, d *catalog.Definition, x *ast.SetOptions) (*plan.Notice, error) {
	s := *d.Sequence
	d.Sequence = &s
	if err := applySequenceParameters(b, &s, x.Options, x.Reset); err != nil || !s.LocalToGroup {
		return nil, err
	}
	snap := b.Config.Catalog
	detail := "The option applies to a sequence that generates the primary key of a table with placement groups, if that key does not include the placement group's columns."
	for _, t := range snap.TablesUsing(d.OID) {
		for _, c := range slices.DeleteFunc(t.SerialKeyColumns(), func(c int) bool { return t.Columns[c].Sequence != d.OID }) {
			if s.MaySkip(s.Start, &t.Columns[c]) {
				return nil, nil
			}
			detail = fmt.Sprintf("The option skips values, so the sequence must not cycle and must have more than %d values that fit the column.", catalog.SmallSequenceValues)
		}
	}
	return &plan.Notice{
		Code: pgerror.SuccessfulCompletion, Detail: detail,
		Message: fmt.Sprintf("%s has no effect on sequence %q at present", catalog.LocalToGroupOption, d.Name),
	}, nil
}

// applySequenceParameters sets or resets the listed parameters of s.
func applySequenceParameters(b *core.Binder, s *catalog.Sequence, list []ast.Option, reset bool) error {
	err := core.EachOption(list, func(o *core.OptionItem) (err error) {
		field := &s.Ordered
		if o.Name == catalog.LocalToGroupOption {
			field = &s.LocalToGroup
		} else if o.Name != catalog.OrderedOption {
			return o.ErrUnknown().WithHint("The parameters of a sequence are %s and %s.", catalog.LocalToGroupOption, catalog.OrderedOption)
		}
		if *field = false; !reset {
			*field, err = o.Bool()
		}
		return err
	})
	if err == nil && s.Ordered && s.LocalToGroup {
		return pgerror.New(pgerror.InvalidParameterValue, "a sequence cannot have both %s and %s", catalog.LocalToGroupOption, catalog.OrderedOption).
			WithDetail("Each value that %s skips would cost a write to the oracle.", catalog.LocalToGroupOption)
	}
	return err
}
