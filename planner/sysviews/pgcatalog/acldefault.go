package pgcatalog

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// defaultRights holds the privileges that PUBLIC and the owner have on an object if nothing was granted. The keys
// are the object type codes of acldefault.
var defaultRights = map[string]struct{ public, owner privilege.Set }{
	"c": {},
	"r": {owner: catalog.TableClass.AllPrivileges()},
	"s": {owner: catalog.SequenceClass.AllPrivileges()},
	"d": {privilege.Temporary | privilege.Connect, catalog.DatabaseClass.AllPrivileges()},
	"f": {privilege.Execute, privilege.Execute},
	"l": {privilege.Usage, privilege.Usage},
	"L": {owner: privilege.Select | privilege.Update},
	"n": {owner: catalog.SchemaClass.AllPrivileges()},
	"p": {owner: privilege.SetParameter | privilege.AlterSystem},
	"t": {owner: privilege.Create},
	"F": {owner: privilege.Usage},
	"S": {owner: privilege.Usage},
	"T": {privilege.Usage, privilege.Usage},
}

// aclExplodeColumn returns the function that computes one output column of aclexplode, as an array with one element
// for each privilege of each ACL item.
func aclExplodeColumn(t datum.Type, part func(it *privilege.ACLItem, right privilege.Set) datum.Datum) catalogFunction {
	return func(s *Source, a []datum.Datum) (datum.Datum, error) {
		var list []datum.Datum
		for _, x := range a[0].Array().Elems {
			if x.IsNull() {
				return datum.Null, pgerror.New(pgerror.NullValueNotAllowed, "ACL arrays must not contain null values")
			}
			it := privilege.ParseACLItem(x.Text(), s.roleNamed)
			for _, right := range it.Rights.Each() {
				list = append(list, part(&it, right))
			}
		}
		return datum.NewArray(t, list), nil
	}
}

// roleNamed returns the OID of the named role, or 0 if it does not exist.
func (s *Source) roleNamed(name string) object.RoleID {
	if role := s.Role(name); role != nil {
		return role.ID
	}
	return 0
}

// aclDefault implements acldefault.
func aclDefault(s *Source, a []datum.Datum) (datum.Datum, error) {
	rights, ok := defaultRights[a[0].Text()]
	if !ok {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "unrecognized object type abbreviation: %s", a[0].Text())
	}
	owner, list := object.RoleID(oidOf(a[1])), privilege.ACL{}
	if rights.public != 0 {
		list = append(list, privilege.ACLItem{Grantee: privilege.Public, Grantor: owner, Rights: rights.public})
	}
	if rights.owner != 0 {
		list = append(list, privilege.ACLItem{Grantee: owner, Grantor: owner, Rights: rights.owner})
	}
	return s.acl(list), nil
}
