package netfn

import (
	"encoding/binary"
	"math/big"
	"net/netip"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Functions returns the network address functions, with their OIDs, types and properties from PostgreSQL
// 15's pg_proc.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(598, "abbrev", "inet", "text", "", inetAbbrev),
		sqlfn.Define(599, "abbrev", "cidr", "text", "", cidrAbbrev),
		sqlfn.Define(698, "broadcast", "inet", "inet", "", inetBroadcast),
		sqlfn.Define(1715, "cidr", "inet", "cidr", "", inetNetwork),
		sqlfn.Define(711, "family", "inet", "int4", "", inetFamily),
		sqlfn.Define(699, "host", "inet", "text", "", inetHost),
		sqlfn.Define(1362, "hostmask", "inet", "inet", "", inetHostmask),
		sqlfn.Define(4063, "inet_merge", "inet,inet", "cidr", "", inetMerge),
		sqlfn.Define(4071, "inet_same_family", "inet,inet", "bool", "", inetSameFamily),
		sqlfn.Define(2628, "inetand", "inet,inet", "inet", "", inetBitwise("AND", func(a, b byte) byte { return a & b })),
		sqlfn.Define(2633, "inetmi", "inet,inet", "int8", "", inetDistance),
		sqlfn.Define(2632, "inetmi_int8", "inet,int8", "inet", "", sqlfn.Fn2(func(a, b datum.Datum) (datum.Datum, error) {
			return inetAdd(a, new(big.Int).Neg(big.NewInt(b.Int())))
		})),
		sqlfn.Define(2627, "inetnot", "inet", "inet", "", inetNot),
		sqlfn.Define(2629, "inetor", "inet,inet", "inet", "", inetBitwise("OR", func(a, b byte) byte { return a | b })),
		sqlfn.Define(2630, "inetpl", "inet,int8", "inet", "", func(a, b datum.Datum) (datum.Datum, error) { return inetAdd(a, big.NewInt(b.Int())) }),
		sqlfn.Define(2631, "int8pl_inet", "int8,inet", "inet", "", func(a, b datum.Datum) (datum.Datum, error) { return inetAdd(b, big.NewInt(a.Int())) }),
		sqlfn.Define(3145, "macaddr_and", "macaddr,macaddr", "macaddr", "", func(a, b datum.Datum) (datum.Datum, error) { return newMAC(mac(a) & mac(b)) }),
		sqlfn.Define(836, "macaddr_cmp", "macaddr,macaddr", "int4", "", sqlfn.CompareValues),
		sqlfn.Define(830, "macaddr_eq", "macaddr,macaddr", "bool", "", sqlfn.OpEq),
		sqlfn.Define(834, "macaddr_ge", "macaddr,macaddr", "bool", "", sqlfn.OpGe),
		sqlfn.Define(833, "macaddr_gt", "macaddr,macaddr", "bool", "", sqlfn.OpGt),
		sqlfn.Define(832, "macaddr_le", "macaddr,macaddr", "bool", "", sqlfn.OpLe),
		sqlfn.Define(831, "macaddr_lt", "macaddr,macaddr", "bool", "", sqlfn.OpLt),
		sqlfn.Define(835, "macaddr_ne", "macaddr,macaddr", "bool", "", sqlfn.OpNe),
		sqlfn.Define(3144, "macaddr_not", "macaddr", "macaddr", "", macNot),
		sqlfn.Define(3146, "macaddr_or", "macaddr,macaddr", "macaddr", "", func(a, b datum.Datum) (datum.Datum, error) { return newMAC(mac(a) | mac(b)) }),
		sqlfn.Define(697, "masklen", "inet", "int4", "", inetMasklen),
		sqlfn.Define(696, "netmask", "inet", "inet", "", inetNetmask),
		sqlfn.Define(683, "network", "inet", "cidr", "", inetNetwork),
		sqlfn.Define(926, "network_cmp", "inet,inet", "int4", "", sqlfn.CompareValues),
		sqlfn.Define(920, "network_eq", "inet,inet", "bool", "", sqlfn.OpEq),
		sqlfn.Define(924, "network_ge", "inet,inet", "bool", "", sqlfn.OpGe),
		sqlfn.Define(923, "network_gt", "inet,inet", "bool", "", sqlfn.OpGt),
		sqlfn.Define(3562, "network_larger", "inet,inet", "inet", "", sqlfn.Larger),
		sqlfn.Define(922, "network_le", "inet,inet", "bool", "", sqlfn.OpLe),
		sqlfn.Define(921, "network_lt", "inet,inet", "bool", "", sqlfn.OpLt),
		sqlfn.Define(925, "network_ne", "inet,inet", "bool", "", sqlfn.OpNe),
		sqlfn.Define(3551, "network_overlap", "inet,inet", "bool", "", inetWithin(func(int, int) bool { return true })),
		sqlfn.Define(3563, "network_smaller", "inet,inet", "inet", "", sqlfn.Smaller),
		sqlfn.Define(927, "network_sub", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a > b })),
		sqlfn.Define(928, "network_subeq", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a >= b })),
		sqlfn.Define(929, "network_sup", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a < b })),
		sqlfn.Define(930, "network_supeq", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a <= b })),
		sqlfn.Define(605, "set_masklen", "inet,int4", "inet", "", inetSetMasklen),
		sqlfn.Define(635, "set_masklen", "cidr,int4", "cidr", "", cidrSetMasklen),
		sqlfn.Define(730, "text", "inet", "text", "", inetText),
		sqlfn.Define(753, "trunc", "macaddr", "macaddr", "", macTrunc),
	}
}

func newInet(a []byte, bits int) (datum.Datum, error) {
	address, _ := netip.AddrFromSlice(a)
	return datum.NewInet(netip.PrefixFrom(address, bits)), nil
}

// MaskedText returns the result of casting an address to text, which always includes the mask length.
func MaskedText(v datum.Datum) string {
	p := v.Inet()
	return datum.HostText(p.Addr()) + "/" + strconv.Itoa(p.Bits())
}

func inetText(v datum.Datum) (datum.Datum, error) { return datum.NewText(MaskedText(v)), nil }

// NetworkText casts an inet or cidr to text.
func NetworkText(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return inetText(v) }

// ToCIDR casts an inet to cidr.
func ToCIDR(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return inetNetwork(v) }

func inetAbbrev(v datum.Datum) (datum.Datum, error) {
	return datum.NewText(datum.TextOf(v, datum.Inet, nil)), nil
}

// cidrAbbrev implements abbrev(cidr), which omits the bytes of an IPv4 network that lie beyond its mask.
func cidrAbbrev(v datum.Datum) (datum.Datum, error) {
	p := v.Inet()
	if p.Addr().Is6() {
		return datum.Null, pgerror.NotSupported("abbrev of an IPv6 network")
	}
	numbers := strings.Split(p.Addr().String(), ".")
	return datum.NewText(strings.Join(numbers[:max((p.Bits()+7)/8, 1)], ".") + "/" + strconv.Itoa(p.Bits())), nil
}

func inetHost(v datum.Datum) (datum.Datum, error) {
	return datum.NewText(datum.HostText(v.Inet().Addr())), nil
}

func inetFamily(v datum.Datum) (datum.Datum, error) {
	if v.Inet().Addr().Is4() {
		return datum.NewInt(4), nil
	}
	return datum.NewInt(6), nil
}

func inetMasklen(v datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(v.Inet().Bits())), nil
}

func inetNetwork(v datum.Datum) (datum.Datum, error) { return datum.NewInet(v.Inet().Masked()), nil }

// mask returns the netmask of a prefix as bytes.
func mask(p netip.Prefix) []byte {
	b := make([]byte, p.Addr().BitLen()/8)
	for i := range p.Bits() {
		b[i/8] |= 0x80 >> (i % 8)
	}
	return b
}

func inetNetmask(v datum.Datum) (datum.Datum, error) {
	b := mask(v.Inet())
	return newInet(b, 8*len(b))
}

func inetHostmask(v datum.Datum) (datum.Datum, error) {
	b := mask(v.Inet())
	for i := range b {
		b[i] = ^b[i]
	}
	return newInet(b, 8*len(b))
}

func inetBroadcast(v datum.Datum) (datum.Datum, error) {
	p := v.Inet()
	b := p.Addr().AsSlice()
	for i, m := range mask(p) {
		b[i] |= ^m
	}
	return newInet(b, p.Bits())
}

func inetNot(v datum.Datum) (datum.Datum, error) {
	p := v.Inet()
	b := p.Addr().AsSlice()
	for i := range b {
		b[i] = ^b[i]
	}
	return newInet(b, p.Bits())
}

func inetBitwise(name string, op func(a, b byte) byte) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		x, y := a.Inet(), b.Inet()
		if x.Addr().Is4() != y.Addr().Is4() {
			return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "cannot %s inet values of different sizes", name)
		}
		bytes := x.Addr().AsSlice()
		for i, c := range y.Addr().AsSlice() {
			bytes[i] = op(bytes[i], c)
		}
		return newInet(bytes, max(x.Bits(), y.Bits()))
	}
}

func inetAdd(v datum.Datum, n *big.Int) (datum.Datum, error) {
	p := v.Inet()
	b := p.Addr().AsSlice()
	if n.Add(n, new(big.Int).SetBytes(b)); n.Sign() < 0 || n.BitLen() > 8*len(b) {
		return datum.Null, pgerror.New(pgerror.NumericValueOutOfRange, "result is out of range")
	}
	return newInet(n.FillBytes(b), p.Bits())
}

func inetDistance(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Inet().Addr(), b.Inet().Addr()
	if x.Is4() != y.Is4() {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "cannot subtract inet values of different sizes")
	}
	n := new(big.Int).SetBytes(x.AsSlice())
	if n.Sub(n, new(big.Int).SetBytes(y.AsSlice())); !n.IsInt64() {
		return datum.Null, pgerror.New(pgerror.NumericValueOutOfRange, "result is out of range")
	}
	return datum.NewInt(n.Int64()), nil
}

// inetWithin returns a containment operator such as << or >>=. The operator is true if the two networks overlap and
// their mask lengths pass the given test. The test thus decides which network must contain the other.
func inetWithin(masks func(a, b int) bool) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		x, y := a.Inet(), b.Inet()
		return datum.NewBool(masks(x.Bits(), y.Bits()) && x.Overlaps(y)), nil
	}
}

func inetSameFamily(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewBool(a.Inet().Addr().Is4() == b.Inet().Addr().Is4()), nil
}

// inetMerge returns the smallest network that contains both arguments.
func inetMerge(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Inet(), b.Inet()
	if x.Addr().Is4() != y.Addr().Is4() {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "cannot merge addresses from different families")
	}
	bits := min(x.Bits(), y.Bits())
	for !netip.PrefixFrom(x.Addr(), bits).Contains(y.Addr()) {
		bits--
	}
	return datum.NewInet(netip.PrefixFrom(x.Addr(), bits).Masked()), nil
}

func inetSetMasklen(v, n datum.Datum) (datum.Datum, error) {
	a, bits := v.Inet().Addr(), n.Int()
	if bits == -1 {
		bits = int64(a.BitLen())
	}
	if bits < 0 || bits > int64(a.BitLen()) {
		return datum.Null, pgerror.New(pgerror.InvalidParameterValue, "invalid mask length: %d", n.Int())
	}
	return datum.NewInet(netip.PrefixFrom(a, int(bits))), nil
}

func cidrSetMasklen(v, n datum.Datum) (datum.Datum, error) {
	v, err := inetSetMasklen(v, n)
	if err != nil {
		return v, err
	}
	return inetNetwork(v)
}

// mac returns a macaddr as an integer.
func mac(v datum.Datum) uint64 {
	var b [8]byte
	copy(b[2:], v.ByteString())
	return binary.BigEndian.Uint64(b[:])
}

func newMAC(n uint64) (datum.Datum, error) {
	return datum.NewBytes(binary.BigEndian.AppendUint64(nil, n)[2:]), nil
}

func macNot(v datum.Datum) (datum.Datum, error) { return newMAC(^mac(v)) }

// macTrunc zeroes the last three bytes, leaving the manufacturer prefix.
func macTrunc(v datum.Datum) (datum.Datum, error) { return newMAC(mac(v) &^ 0xffffff) }
