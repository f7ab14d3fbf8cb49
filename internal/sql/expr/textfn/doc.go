// Package textfn implements the functions and operators of text, bytea and citext, including LIKE, regular expressions,
// quoting and encodings. Functions returns their definitions.
package textfn
