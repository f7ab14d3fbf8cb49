package expr

import (
	"encoding/binary"
	"math/big"
	"net/netip"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// networkFunctions returns the network address functions, with their OIDs, types and properties from PostgreSQL
// 15's pg_proc.
func networkFunctions() []functionDef {
	return []functionDef{
		{598, "abbrev", "inet", "text", "", fn1(inetAbbrev)},
		{599, "abbrev", "cidr", "text", "", fn1(cidrAbbrev)},
		{698, "broadcast", "inet", "inet", "", fn1(inetBroadcast)},
		{1715, "cidr", "inet", "cidr", "", fn1(inetNetwork)},
		{711, "family", "inet", "int4", "", fn1(inetFamily)},
		{699, "host", "inet", "text", "", fn1(inetHost)},
		{1362, "hostmask", "inet", "inet", "", fn1(inetHostmask)},
		{4063, "inet_merge", "inet,inet", "cidr", "", fn2(inetMerge)},
		{4071, "inet_same_family", "inet,inet", "bool", "", fn2(inetSameFamily)},
		{2628, "inetand", "inet,inet", "inet", "", inetBitwise("AND", func(a, b byte) byte { return a & b })},
		{2633, "inetmi", "inet,inet", "int8", "", fn2(inetDistance)},
		{2632, "inetmi_int8", "inet,int8", "inet", "", fn2(func(a, b datum.Datum) (datum.Datum, error) {
			return inetAdd(a, new(big.Int).Neg(big.NewInt(b.Int())))
		})},
		{2627, "inetnot", "inet", "inet", "", fn1(inetNot)},
		{2629, "inetor", "inet,inet", "inet", "", inetBitwise("OR", func(a, b byte) byte { return a | b })},
		{2630, "inetpl", "inet,int8", "inet", "", fn2(func(a, b datum.Datum) (datum.Datum, error) { return inetAdd(a, big.NewInt(b.Int())) })},
		{2631, "int8pl_inet", "int8,inet", "inet", "", fn2(func(a, b datum.Datum) (datum.Datum, error) { return inetAdd(b, big.NewInt(a.Int())) })},
		{3145, "macaddr_and", "macaddr,macaddr", "macaddr", "", fn2(func(a, b datum.Datum) (datum.Datum, error) { return newMAC(mac(a) & mac(b)) })},
		{836, "macaddr_cmp", "macaddr,macaddr", "int4", "", fn2(enumCompare)},
		{830, "macaddr_eq", "macaddr,macaddr", "bool", "", opEq},
		{834, "macaddr_ge", "macaddr,macaddr", "bool", "", opGe},
		{833, "macaddr_gt", "macaddr,macaddr", "bool", "", opGt},
		{832, "macaddr_le", "macaddr,macaddr", "bool", "", opLe},
		{831, "macaddr_lt", "macaddr,macaddr", "bool", "", opLt},
		{835, "macaddr_ne", "macaddr,macaddr", "bool", "", opNe},
		{3144, "macaddr_not", "macaddr", "macaddr", "", fn1(macNot)},
		{3146, "macaddr_or", "macaddr,macaddr", "macaddr", "", fn2(func(a, b datum.Datum) (datum.Datum, error) { return newMAC(mac(a) | mac(b)) })},
		{697, "masklen", "inet", "int4", "", fn1(inetMasklen)},
		{696, "netmask", "inet", "inet", "", fn1(inetNetmask)},
		{683, "network", "inet", "cidr", "", fn1(inetNetwork)},
		{926, "network_cmp", "inet,inet", "int4", "", fn2(enumCompare)},
		{920, "network_eq", "inet,inet", "bool", "", opEq},
		{924, "network_ge", "inet,inet", "bool", "", opGe},
		{923, "network_gt", "inet,inet", "bool", "", opGt},
		{3562, "network_larger", "inet,inet", "inet", "", fn2(enumLarger)},
		{922, "network_le", "inet,inet", "bool", "", opLe},
		{921, "network_lt", "inet,inet", "bool", "", opLt},
		{925, "network_ne", "inet,inet", "bool", "", opNe},
		{3551, "network_overlap", "inet,inet", "bool", "", inetWithin(func(int, int) bool { return true })},
		{3563, "network_smaller", "inet,inet", "inet", "", fn2(enumSmaller)},
		{927, "network_sub", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a > b })},
		{928, "network_subeq", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a >= b })},
		{929, "network_sup", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a < b })},
		{930, "network_supeq", "inet,inet", "bool", "", inetWithin(func(a, b int) bool { return a <= b })},
		{605, "set_masklen", "inet,int4", "inet", "", fn2(inetSetMasklen)},
		{635, "set_masklen", "cidr,int4", "cidr", "", fn2(cidrSetMasklen)},
		{730, "text", "inet", "text", "", fn1(inetText)},
		{753, "trunc", "macaddr", "macaddr", "", fn1(macTrunc)},
	}
}

func newInet(a []byte, bits int) (datum.Datum, error) {
	address, _ := netip.AddrFromSlice(a)
	return datum.NewInet(netip.PrefixFrom(address, bits)), nil
}

// maskedText returns the result of casting an address to text, which always includes the mask length.
func maskedText(v datum.Datum) string {
	p := v.Inet()
	return datum.HostText(p.Addr()) + "/" + strconv.Itoa(p.Bits())
}

func inetText(v datum.Datum) (datum.Datum, error) { return datum.NewText(maskedText(v)), nil }

func networkText(_ *Env, v datum.Datum) (datum.Datum, error) { return inetText(v) }

func toCIDR(_ *Env, v datum.Datum) (datum.Datum, error) { return inetNetwork(v) }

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

func inetBitwise(name string, op func(a, b byte) byte) fn2 {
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

// inetWithin returns a containment operator. The operator is true if one network contains the other and masks
// accepts their mask lengths.
func inetWithin(masks func(a, b int) bool) fn2 {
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
