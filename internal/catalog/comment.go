package catalog

import "slices"

// Comment is the text that COMMENT ON attaches to a catalog object or to a part of it, such as a column. The
// comment on a dropped part remains stored but is never shown.
type Comment struct {
	Target CommentTarget `json:"part,omitempty"`
	// Column is the index into Table.Columns plus one. It is only set for a ColumnComment.
	Column int    `json:"column,omitempty"`
	Name   string `json:"name,omitempty"` // name of the constraint, index, policy or trigger
	Text   string `json:"text"`
}

// CommentTarget is the kind of thing that a Comment is attached to. The values are stored on disk, so only append
// new ones.
type CommentTarget uint8

// The kinds of comment targets.
const (
	ObjectComment CommentTarget = iota
	ColumnComment
	ConstraintComment
	IndexComment
	RowSecurityPolicyComment
	TriggerComment
	RowTypeComment // the row type of a table or view
)

// SetComment sets a comment, or removes it if c.Text is empty. It replaces e.Comments with a new slice, because e
// may be a copy that shares the old slice with the original entry.
func (e *Entry) SetComment(c Comment) {
	e.Comments = slices.DeleteFunc(slices.Clone(e.Comments), func(o Comment) bool {
		return o.Target == c.Target && o.Column == c.Column && o.Name == c.Name
	})
	if c.Text != "" {
		e.Comments = append(e.Comments, c)
	}
}
