package lexer

const CancelCheckBytes = cancelCheckBytes
