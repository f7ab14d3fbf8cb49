-- What a part of a regular expression takes follows from its own quantifiers and from those of the whole.
SELECT regexp_match('XY1234Z', 'Y*([0-9]{1,3})'), regexp_match('XY1234Z', 'Y*?([0-9]{1,3})'), regexp_match('abc01234xyz', '(.*)(\d+)(.*)'), regexp_match('abc01234xyz', '(.*?)(\d+)(.*)'), regexp_match('abc01234xyz', '(?:(.*?)(\d+)(.*)){1,1}');
SELECT regexp_replace('<b>one</b> <i>two</i>', '<.+?>|\s+', '', 'g'), regexp_replace('https://example.com/a/b', '^https?://([^/]+?)/.*$', '\1'), substring('foobar' from 'o(.*?)b'), substring('xab' from 'x*?(ab|a)');
SELECT regexp_replace('abc', 'b*', 'X', 'g'), regexp_matches('abc', 'b*', 'g'), regexp_split_to_array('abc', 'b*'), regexp_count('abcabcabc', 'b*'), regexp_count('ababab', 'ab', 2);
-- Back-references, and what has to be around a match.
SELECT 'abab' ~ '^(ab)\1$', 'abba' ~ '^(ab)\1$', 'aA' ~* '^(a)\1$', regexp_replace('the the cat sat sat', '\m(\w+) \1\M', '\1', 'g'), 'ab' ~ '(a)?b\1', 'a' ~ '(a\1)';
SELECT regexp_matches('foobar foobaz', 'foo(?=baz)(...)'), regexp_replace('price: 100 USD, 200 EUR', '\d+(?! USD)\M', 'N', 'g'), 'foobar' ~ '(?<=foo)bar', 'foobar' ~ '(?<!foo)bar', regexp_replace('1234567', '(?<=\d)(?=(?:\d{3})+$)', ',', 'g');
SELECT 'a word' ~ '\mword\M', 'awords' ~ '\mword\M', 'awords' ~ '\yword', 'a word' ~ '[[:<:]]word[[:>:]]', regexp_replace('one two', '\m', '<', 'g'), regexp_replace('one two', '\M', '>', 'g');
SELECT 'a' ~ '(?=a)*';
SELECT 'a' ~ '\m+';
SELECT 'a' ~ '(a)\2';
SELECT 'S!' ~ '^\123\041$', 'a{,2}' ~ '^a{,2}$', 'a' ~ '(?#comment)a(?#another)?$', regexp_match('ab', '()b');
-- SUBSTRING with separators returns what is between them.
SELECT substring('abcdefg' similar 'a#"(b_d)#"%' escape '#'), substring('abcdefg' from '#"(b_d)#"%' for '#'), substring('abcdefg' similar 'a*#"%#"g*' escape '#'), substring('abcdefg' similar 'a#"%#"x' escape '#'), substring('abcdefg' similar 'a#"%|ab#"g' escape '#');
SELECT substring('abcdefg' similar 'a#"%#"x#"%' escape '#');
