package tpch

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"
)

// Tables lists the names of the tables.
var Tables = []string{"region", "nation", "supplier", "part", "partsupp", "customer", "orders", "lineitem"}

// Data identifies a data set by its scale factor and seed. Scale 1 has 6,000,000 line items.
type Data struct {
	Scale float64
	Seed  uint64
}

// day is a date, in days since the earliest order date.
type day int

var firstDay = time.Date(1992, 1, 1, 0, 0, 0, 0, time.UTC)

const (
	lastOrder = 2405 // 1998-08-02
	today     = 1263 // 1995-06-17
)

func (d day) String() string { return firstDay.AddDate(0, 0, int(d)).Format(time.DateOnly) }

// money is an amount in cents.
type money int64

func (m money) String() string {
	sign := ""
	if m < 0 {
		sign, m = "-", -m
	}
	return fmt.Sprintf("%s%d.%02d", sign, m/100, m%100)
}

// rowGenerator writes the rows of one table in COPY's text format.
type rowGenerator struct {
	*rand.Rand
	out       *bufio.Writer
	suppliers int
	parts     int
	customers int
	orders    int
}

// Write writes the rows of a table in the text format of COPY.
func (d Data) Write(to io.Writer, table string) error {
	count := func(hi int) int { return max(int(float64(hi)*d.Scale), 4) }
	w := &rowGenerator{out: bufio.NewWriterSize(to, 1<<16),
		suppliers: count(10_000), parts: count(200_000), customers: count(150_000), orders: count(1_500_000)}
	from := func(stream uint64) { w.Rand = rand.New(rand.NewPCG(d.Seed, stream)) }
	switch table {
	case "region":
		from(1)
		for i, name := range regions {
			w.row(i, spaced(name), w.comment(31, 115))
		}
	case "nation":
		from(2)
		for i, n := range nations {
			w.row(i, n.name, n.region, w.comment(31, 114))
		}
	case "supplier":
		from(3)
		w.writeSuppliers()
	case "part":
		from(4)
		w.writeParts()
	case "partsupp":
		from(5)
		for part := 1; part <= w.parts; part++ {
			for i := range 4 {
				w.row(part, w.supplierOf(part, i), w.between(1, 9999), money(w.between(100, 100_000)), w.comment(49, 198))
			}
		}
	case "customer":
		from(6)
		for i := 1; i <= w.customers; i++ {
			nation := w.IntN(len(nations))
			w.row(i, fmt.Sprintf("Customer#%09d", i), w.address(), nation, w.phone(nation), money(w.between(-99_999, 999_999)),
				w.pickOne(segments), w.comment(29, 116))
		}
	case "orders", "lineitem":
		from(7) // both tables come from the same random stream
		for i := range w.orders {
			w.writeOrder(i, table == "orders")
		}
	default:
		return fmt.Errorf("tpch: unknown table %s", table)
	}
	return w.out.Flush()
}

func (w *rowGenerator) writeSuppliers() {
	for i := 1; i <= w.suppliers; i++ {
		nation := w.IntN(len(nations))
		comment := w.comment(25, 70)
		switch i % 2000 { // 5 in 10,000 suppliers get each remark
		case 3:
			comment += " Customer " + w.pickOne(prose) + " Complaints"
		case 7:
			comment += " Customer " + w.pickOne(prose) + " Recommends"
		}
		w.row(i, fmt.Sprintf("Supplier#%09d", i), w.address(), nation, w.phone(nation), money(w.between(-99_999, 999_999)), comment)
	}
}

func (w *rowGenerator) writeParts() {
	for i := 1; i <= w.parts; i++ {
		name := make([]string, 5)
		for n, at := range w.Perm(len(colours))[:len(name)] {
			name[n] = colours[at]
		}
		manufacturer := w.between(1, 5)
		w.row(i, strings.Join(name, " "), fmt.Sprintf("Manufacturer#%d", manufacturer), fmt.Sprintf("Brand#%d%d", manufacturer, w.between(1, 5)),
			w.pickOne(types[0])+" "+w.pickOne(types[1])+" "+w.pickOne(types[2]), w.between(1, 50),
			w.pickOne(containers[0])+" "+w.pickOne(containers[1]), price(i), w.comment(5, 22))
	}
}

// writeOrder generates order i. If the boolean argument is true, it writes the row of the orders table. Otherwise it
// writes the order's line items.
func (w *rowGenerator) writeOrder(i int, order bool) {
	key := i/8*32 + i%8 + 1 // only 8 of every 32 keys are used
	customer := w.between(1, w.customers)
	for customer%3 == 0 { // a third of the customers have no orders
		customer = w.between(1, w.customers)
	}
	ordered := day(w.IntN(lastOrder + 1))
	lines := w.between(1, 7)
	total, shipped := money(0), 0
	for line := 1; line <= lines; line++ {
		part, quantity := w.between(1, w.parts), w.between(1, 50)
		supplier := w.supplierOf(part, w.IntN(4))
		extended, discount, tax := money(quantity)*price(part), money(w.IntN(11)), money(w.IntN(9))
		ship := ordered + day(w.between(1, 121))
		commit, receipt := ordered+day(w.between(30, 90)), ship+day(w.between(1, 30))
		returned, status := "N", "O"
		if r := w.pickOne([]string{"R", "A"}); receipt <= today {
			returned = r
		}
		if ship <= today {
			status = "F"
			shipped++
		}
		total += extended * (100 + tax) * (100 - discount) / 10_000
		instruction, mode, comment := w.pickOne(instructions), spaced(w.pickOne(modes)), w.comment(10, 43)
		if !order {
			w.row(key, part, supplier, line, quantity, extended, discount, tax, returned, status, ship, commit, receipt, instruction, mode, comment)
		}
	}
	status := "P"
	switch shipped {
	case 0:
		status = "O"
	case lines:
		status = "F"
	}
	priority, clerk, comment := w.pickOne(priorities), w.between(1, max(w.orders/1500, 1)), w.comment(19, 78)
	if order {
		w.row(key, customer, status, total, ordered, priority, fmt.Sprintf("Clerk#%09d", clerk), 0, comment)
	}
}

// price returns the retail price of a part.
func price(part int) money { return money(90_000 + part/10%20_001 + 100*(part%1000)) }

// supplierOf returns the i-th of a part's four suppliers. The four are distinct at any scale.
func (w *rowGenerator) supplierOf(part, i int) int {
	s := w.suppliers
	return (part+(part-1)/s+i*(s/4))%s + 1
}

// row writes a row. No generated value needs escaping for COPY.
func (w *rowGenerator) row(values ...any) {
	for i, v := range values {
		if i > 0 {
			w.out.WriteByte('\t')
		}
		switch v := v.(type) {
		case string:
			w.out.WriteString(v)
		default:
			fmt.Fprint(w.out, v)
		}
	}
	w.out.WriteByte('\n')
}

// between returns a random number in the given range, including both ends.
func (w *rowGenerator) between(lo, hi int) int { return lo + w.IntN(hi-lo+1) }

func (w *rowGenerator) pickOne(list []string) string { return list[w.IntN(len(list))] }

// comment returns random words with a total length in the given range.
func (w *rowGenerator) comment(lo, hi int) string {
	length := w.between(lo, hi)
	var b strings.Builder
	for b.Len() < length {
		b.WriteString(w.pickOne(prose))
		b.WriteByte(' ')
	}
	return strings.TrimSpace(b.String()[:length])
}

func (w *rowGenerator) address() string {
	const letters = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ ,"
	b := make([]byte, w.between(10, 40))
	for i := range b {
		b[i] = letters[w.IntN(len(letters))]
	}
	return string(b)
}

func (w *rowGenerator) phone(nation int) string {
	return fmt.Sprintf("%d-%d-%d-%d", nation+10, w.between(100, 999), w.between(100, 999), w.between(1000, 9999))
}

// spaced replaces the underscores in a name with spaces.
func spaced(name string) string { return strings.ReplaceAll(name, "_", " ") }
