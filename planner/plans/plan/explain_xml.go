package plan

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// xmlWriter writes XML in PostgreSQL's layout.
type xmlWriter struct{ structWriter }

// document writes the plan of a query.
func (w *xmlWriter) document(query explainFields) {
	w.write(`<explain xmlns="http://www.postgresql.org/2009/explain">`)
	w.element("Query", query, 1)
	w.write("\n</explain>")
}

func (w *xmlWriter) element(name string, v any, depth int) {
	if w.meter.err != nil {
		return
	}
	tag := strings.Map(xmlNameRune, name)
	w.newline(depth)
	w.write("<" + tag + ">")
	if w.content(name, v, depth+1) {
		w.newline(depth)
	}
	w.write("</" + tag + ">")
}

// content writes an element's content and reports whether it consists of nested elements.
func (w *xmlWriter) content(name string, v any, depth int) (nested bool) {
	switch v := v.(type) {
	case explainFields:
		for _, f := range v {
			w.element(f.name, f.value, depth)
		}
	case []any:
		item := "Item"
		if name == "Plans" {
			item = "Plan"
		}
		for _, x := range v {
			w.element(item, x, depth)
		}
	case []string:
		for _, x := range v {
			w.element("Item", x, depth)
		}
	case float64:
		w.write(strconv.FormatFloat(v, 'f', 3, 64))
		return false
	default:
		w.write(xmlEscapes.Replace(fmt.Sprint(v)))
		return false
	}
	return true
}

var xmlEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#x0d;")

// xmlNameRune replaces a character that is invalid in an element name with a hyphen.
func xmlNameRune(r rune) rune {
	if unicode.IsLetter(r) || unicode.IsDigit(r) || r == '_' || r == '.' {
		return r
	}
	return '-'
}
