package privilege

import "strings"

// Set is a set of privileges.
type Set uint32

// The privileges: first PostgreSQL's, then those specific to ssmr. The values are stored on disk, so add new ones
// only at the end.
const (
	Insert Set = 1 << iota
	Select
	Update
	Delete
	Truncate
	References
	Trigger
	Execute
	Usage
	Create
	Temporary
	Connect
	SetParameter
	AlterSystem
	Move // move a table's rows to other partitions
)

// privilegeNames lists each privilege's ACL letter and SQL keyword, in the order in which PostgreSQL prints them.
var privilegeNames = []struct {
	set    Set
	letter byte
	name   string
}{
	{Insert, 'a', "INSERT"}, {Select, 'r', "SELECT"}, {Update, 'w', "UPDATE"}, {Delete, 'd', "DELETE"},
	{Truncate, 'D', "TRUNCATE"}, {References, 'x', "REFERENCES"}, {Trigger, 't', "TRIGGER"}, {Execute, 'X', "EXECUTE"},
	{Usage, 'U', "USAGE"}, {Create, 'C', "CREATE"}, {Temporary, 'T', "TEMPORARY"}, {Connect, 'c', "CONNECT"},
	{SetParameter, 's', "SET"}, {AlterSystem, 'A', "ALTER SYSTEM"}, {Move, 'M', "MOVE"},
}

// String returns the SQL keywords of the privileges, separated by commas.
func (s Set) String() string {
	var words []string
	for _, d := range privilegeNames {
		if s&d.set != 0 {
			words = append(words, d.name)
		}
	}
	return strings.Join(words, ", ")
}

// Parse returns the privilege for an upper-case SQL keyword, or 0 if there is none.
func Parse(word string) Set {
	for _, d := range privilegeNames {
		if d.name == word {
			return d.set
		}
	}
	return 0
}

// Each returns the individual privileges in the set.
func (s Set) Each() (list []Set) {
	for _, d := range privilegeNames {
		if s&d.set != 0 {
			list = append(list, d.set)
		}
	}
	return list
}
