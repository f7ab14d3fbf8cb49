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
var Tables = []string{"zone", "country", "vendor", "product", "offer", "buyer", "sale", "item"}

// Data identifies a data set by its scale factor and seed. Scale 1 has 6,000,000 items.
type Data struct {
	Scale float64
	Seed  uint64
}

// day is a date, in days since the first sale.
type day int

var firstDay = time.Date(2016, 1, 1, 0, 0, 0, 0, time.UTC)

const (
	lastSale = 2405 // 2022-08-02
	today    = 1263 // 2019-06-17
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
	out      *bufio.Writer
	vendors  int
	products int
	buyers   int
	sales    int
}

// Write writes the rows of a table in the text format of COPY.
func (d Data) Write(to io.Writer, table string) error {
	count := func(hi int) int { return max(int(float64(hi)*d.Scale), 4) }
	w := &rowGenerator{out: bufio.NewWriterSize(to, 1<<16),
		vendors: count(10_000), products: count(200_000), buyers: count(150_000), sales: count(1_500_000)}
	from := func(stream uint64) { w.Rand = rand.New(rand.NewPCG(d.Seed, stream)) }
	switch table {
	case "zone":
		from(1)
		for i, name := range zones {
			w.row(i, name, w.note(30, 120))
		}
	case "country":
		from(2)
		for i, name := range countries {
			w.row(i, name, i%len(zones), w.note(30, 120))
		}
	case "vendor":
		from(3)
		for i := 1; i <= w.vendors; i++ {
			country, note := i%len(countries), w.note(25, 70)
			if i%2000 == 3 {
				note += " Audit " + w.pickOne(prose) + " failed"
			}
			w.row(i, fmt.Sprintf("Vendor %09d", i), w.address(), country, w.phone(country), w.balance(), note)
		}
	case "product":
		from(4)
		w.writeProducts()
	case "offer":
		from(5)
		for product := 1; product <= w.products; product++ {
			for i := range 4 {
				w.row(product, w.vendorOf(product, i), w.between(1, 10_000), money(w.between(100, 100_000)), w.note(50, 200))
			}
		}
	case "buyer":
		from(6)
		for i := 1; i <= w.buyers; i++ {
			country := w.IntN(len(countries))
			w.row(i, fmt.Sprintf("Buyer %09d", i), w.address(), country, w.phone(country), w.balance(), w.pickOne(trades), w.note(30, 120))
		}
	case "sale", "item":
		from(7) // both tables come from the same random stream
		for i := range w.sales {
			w.writeSale(i, table == "item")
		}
	default:
		return fmt.Errorf("tpch: unknown table %s", table)
	}
	return w.out.Flush()
}

func (w *rowGenerator) writeProducts() {
	for i := 1; i <= w.products; i++ {
		name := make([]string, 5)
		for n, at := range w.Perm(len(villages))[:len(name)] {
			name[n] = villages[at]
		}
		studio := 'A' + w.IntN(5)
		w.row(i, strings.Join(name, " "), fmt.Sprintf("Design studio %c", studio), fmt.Sprintf("%c%d", studio, w.between(1, 5)),
			w.pickOne(kinds), w.between(1, 50), w.pickOne(packings), price(i), w.note(4, 24))
	}
}

// writeSale generates sale i, and writes either its items or its own row.
func (w *rowGenerator) writeSale(i int, items bool) {
	id := i/8*32 + i%8 + 1 // the IDs have gaps
	buyer := w.between(1, w.buyers)
	for buyer%3 == 0 { // a third of the buyers have bought nothing
		buyer = w.between(1, w.buyers)
	}
	placed, total, saleState := day(w.IntN(lastSale+1)), money(0), ""
	for line := range w.between(1, 7) {
		product, units := w.between(1, w.products), w.between(1, 50)
		vendor := w.vendorOf(product, w.IntN(4))
		amount, rebate, duty := money(units)*price(product), money(w.IntN(11)), money(w.IntN(9))
		sent := placed + day(w.between(1, 120))
		promised, arrived := placed+day(w.between(30, 90)), sent+day(w.between(1, 30))
		outcome, state := "u", "w"
		if arrived <= today {
			outcome = w.pickOne([]string{"k", "c"})
		}
		if sent <= today {
			state = "s"
		}
		if line == 0 {
			saleState = state
		} else if state != saleState {
			saleState = "m"
		}
		total += amount * (100 + duty) * (100 - rebate) / 10_000
		how, carrier, note := w.pickOne(handling), w.pickOne(carriers), w.note(8, 48)
		if items {
			w.row(id, product, vendor, line+1, units, amount, rebate, duty, outcome, state, sent, promised, arrived, how, carrier, note)
		}
	}
	service, agent, note := w.pickOne(services), w.between(1, max(w.sales/1500, 1)), w.note(20, 80)
	if !items {
		w.row(id, buyer, saleState, total, placed, service, fmt.Sprintf("Agent %09d", agent), 1, note)
	}
}

// price returns the list price of a product.
func price(product int) money { return money(90_000 + product*7919%120_000) }

// vendorOf returns the i-th of a product's four vendors. The four are distinct at any scale.
func (w *rowGenerator) vendorOf(product, i int) int {
	n := w.vendors
	return (product+(product-1)/n+i*(n/4))%n + 1
}

// row writes a row. No generated value needs escaping for COPY. The writer keeps an error until it is flushed.
func (w *rowGenerator) row(values ...any) {
	for i, v := range values {
		if i > 0 {
			_ = w.out.WriteByte('\t')
		}
		switch v := v.(type) {
		case string:
			_, _ = w.out.WriteString(v)
		default:
			fmt.Fprint(w.out, v)
		}
	}
	_ = w.out.WriteByte('\n')
}

// between returns a random number in the given range, including both ends.
func (w *rowGenerator) between(lo, hi int) int { return lo + w.IntN(hi-lo+1) }

func (w *rowGenerator) pickOne(list []string) string { return list[w.IntN(len(list))] }

// note returns random words with a total length in the given range.
func (w *rowGenerator) note(lo, hi int) string {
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

func (w *rowGenerator) phone(country int) string {
	return fmt.Sprintf("+%d %d %d", 30+country, w.between(100, 999), w.between(1_000_000, 9_999_999))
}

func (w *rowGenerator) balance() money { return money(w.between(-100_000, 1_000_000)) }
