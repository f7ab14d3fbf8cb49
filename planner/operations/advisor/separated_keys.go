package advisor

import "fmt"

// reportSeparatedKeys adds a note for each foreign key within a tree that has stopped being colocated.
func (s *schema) reportSeparatedKeys(a *Advice) {
	for _, t := range s.tables {
		for _, r := range t.references {
			if !r.Colocated && t.CanColocate(r.ForeignKey, r.parent.Table) {
				a.Notes = append(a.Notes, fmt.Sprintf("Searches by foreign key %q of table %q visit all partitions. "+
					"A row may have referred to another tenant, or was written while triggers were disabled. "+
					"The server checks the key again from time to time.", r.Name, t.Name))
			}
		}
	}
}
