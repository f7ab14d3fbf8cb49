package pgcatalog

import (
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
	"github.com/ssmr/ssmr/internal/sql/textsearch/analyzer"
)

// The OIDs of the rows in pg_ts_template.
const (
	simpleTemplate   = 3727
	snowballTemplate = 13150
)

// pgTSConfig computes pg_ts_config.
func pgTSConfig(r *rowEmitter) {
	for _, l := range textsearch.Languages() {
		r.set("oid", integer(l.ConfigOID))
		r.set("cfgname", text(l.Name))
		r.set("cfgnamespace", integer(catalog.CatalogSchema))
		r.set("cfgowner", integer(catalog.BootstrapRole))
		r.set("cfgparser", integer(analyzer.ParserOID))
		if !r.emit() {
			return
		}
	}
}

// pgTSConfigMap computes pg_ts_config_map.
func pgTSConfigMap(r *rowEmitter) {
	for _, l := range textsearch.Languages() {
		config := analyzer.ConfigByOID(l.ConfigOID)
		for t := analyzer.ASCIIWord; t <= analyzer.LastTokenType; t++ {
			d := config.Dictionary(t)
			if d == nil {
				continue
			}
			r.set("mapcfg", integer(l.ConfigOID))
			r.set("maptokentype", integer(int(t)))
			r.set("mapseqno", integer(1))
			r.set("mapdict", integer(d.DictionaryOID))
			if !r.emit() {
				return
			}
		}
	}
}

// pgTSDict computes pg_ts_dict.
func pgTSDict(r *rowEmitter) {
	for _, l := range textsearch.Languages() {
		template, options := snowballTemplate, text(fmt.Sprintf("language = '%s'", l.Name))
		if l.Name == textsearch.Simple {
			template, options = simpleTemplate, datum.Null
		} else if analyzer.DictionaryByOID(l.DictionaryOID).HasStopWords() {
			options = text(fmt.Sprintf("language = '%[1]s', stopwords = '%[1]s'", l.Name))
		}
		r.set("oid", integer(l.DictionaryOID))
		r.set("dictname", text(l.DictionaryName()))
		r.set("dictnamespace", integer(catalog.CatalogSchema))
		r.set("dictowner", integer(catalog.BootstrapRole))
		r.set("dicttemplate", integer(template))
		r.set("dictinitoption", options)
		if !r.emit() {
			return
		}
	}
}

// textSearchVisible returns the visibility function for the objects of t, which is regconfig or regdictionary.
func textSearchVisible(t datum.Type) func(*Source, []datum.Datum) (datum.Datum, error) {
	return func(_ *Source, a []datum.Datum) (datum.Datum, error) {
		if datum.TextSearchName(t, oidOf(a[0])) == "" {
			return datum.Null, nil
		}
		return datum.NewBool(true), nil
	}
}
