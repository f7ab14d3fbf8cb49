// Package jsonfn implements the functions and operators of json and jsonb, including jsonpath evaluation. Functions
// returns their definitions. WriteValue, WriteField and WriteDocument let the JSON aggregates build documents.
package jsonfn
