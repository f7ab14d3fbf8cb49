// Package searchfn implements the SQL functions and operators of full text search. It converts between datums and the
// values of packages textsearch and analyzer, which do the work.
//
// A function without a regconfig argument reads default_text_search_config, so only the session's node evaluates it.
package searchfn
