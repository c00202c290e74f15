/* tokens.l: the words, numbers and signs of GoogleSQL, for flex. See syntax.h. */
%option reentrant 8bit caseless never-interactive noyywrap nounput noinput nodefault
%option prefix="sql_yy" extra-type="struct sql_parser *"

%{
#include <math.h>

#include "base/codec.h"
#include "grammar.h"

#define YY_DECL static int scan(SQL_YYSTYPE *value, yyscan_t yyscanner)
#define YY_USER_ACTION \
    yyextra->place = (struct sql_place){ yyextra->place.to, yyextra->place.to + yyleng };
#define TEXT sql_slice(yyextra->source->text, yyextra->place.from, yyextra->place.to)
#define WRONG(text) sql_wrong(yyextra->source, yyextra->place.from, "Syntax error: " text)

static int word(const struct sql_parser *parser, struct base_bytes text);
%}

name      [a-z_][a-z0-9_]*
exponent  e[+-]?[0-9]+
prefix    (r|b|rb|br)?
escape    \\(.|\n)

%%

[ \t\r\n\f]+                            |
("--"|#).*                              |
"/*"([^*]|\*+[^*/])*\*+"/"              ;
"/*"                                    { WRONG("Unclosed comment"); return 0; }

{prefix}'([^'\\\n]|{escape})*'          |
{prefix}\"([^"\\\n]|{escape})*\"        |
{prefix}'''('{0,2}([^'\\]|{escape}))*''' |
{prefix}\"\"\"(\"{0,2}([^"\\]|{escape}))*\"\"\" {
                                          value->T_STRING = sql_unquote(yyextra, TEXT);
                                          return T_STRING; }
`([^`\\\n]|{escape})+`                  { value->T_NAME = sql_unquote(yyextra, TEXT).text;
                                          return T_NAME; }
{prefix}('''|\"\"\"|['"`])              { WRONG("Unclosed quote"); return 0; }

[0-9]+|0x[0-9a-f]+                      { value->T_INTEGER = TEXT; return T_INTEGER; }
([0-9]+\.[0-9]*|\.[0-9]+){exponent}?    |
[0-9]+{exponent}                        { value->T_FLOAT = sql_float(strtod(yytext, NULL));
                                          return isinf(value->T_FLOAT.f) ? T_JUMBLE : T_FLOAT; }
[0-9]+{name}                            return T_JUMBLE;
{name}                                  { value->T_NAME = TEXT; return word(yyextra, TEXT); }
@{name}                                 { value->T_PARAMETER = sql_slice(TEXT, 1, yyleng);
                                          return T_PARAMETER; }

"<"                                     { int last = yyextra->token;
                                          yyextra->open_types += last == T_ARRAY || last == T_STRUCT;
                                          return '<'; }
">"|">>"                                { if (yyextra->open_types == 0)
                                              return yyleng == 1 ? '>' : T_SHIFT_RIGHT;
                                          yyextra->open_types--;
                                          yyextra->place.to -= yyleng - 1;
                                          yyless(1);
                                          return '>'; }
"<<"                                    return T_SHIFT_LEFT;
"<="                                    return T_AT_MOST;
">="                                    return T_AT_LEAST;
"!="|"<>"                               return T_UNEQUAL;
"||"                                    return T_CONCAT;
"=>"                                    return T_IS_GIVEN;
"->"                                    return T_MAPS_TO;
"|>"|"@{"                               return T_RESERVED;
.                                       return (uint8_t)yytext[0];

%%

static int word(const struct sql_parser *parser, struct base_bytes text)
{
#define K(name) { #name, T_##name }
    static const struct {
        const char *name;
        int token; /* 0: reserved, but in no rule */
    } keywords[] = {
        K(ALL), K(AND), K(ARRAY), K(AS), K(ASC), K(AT), K(BETWEEN), K(BY), K(CASE), K(CAST),
        K(CROSS), K(DESC), K(DISTINCT), K(ELSE), K(END), K(EXCEPT), K(EXTRACT), K(FALSE), K(FROM),
        K(GROUP), K(HAVING), K(IGNORE), K(IN), K(INNER), K(INTERVAL), K(IS), K(JOIN), K(LEFT),
        K(LIKE), K(LIMIT), K(NOT), K(NULL), K(NULLS), K(OR), K(ORDER), K(OUTER), K(RIGHT),
        K(SAFE_CAST), K(SELECT), K(STRUCT), K(THEN), K(TRUE), K(UNNEST), K(UNPACK), K(WHEN),
        K(WHERE), K(WITH),
        { "COLLATE" }, { "CUBE" }, { "EXISTS" }, { "FULL" }, { "GROUPING" }, { "INTERSECT" },
        { "ON" }, { "OVER" }, { "QUALIFY" }, { "ROLLUP" }, { "TABLESAMPLE" }, { "UNION" },
        { "USING" }, { "WINDOW" },
    };
    for (size_t i = 0; parser->token != '.' && i < sizeof(keywords) / sizeof(keywords[0]); i++)
        if (sql_is_word(text, keywords[i].name))
            return keywords[i].token ?: T_RESERVED;
    return T_NAME;
}

int sql_next_token(SQL_YYSTYPE *value, struct sql_place *place, struct sql_parser *parser)
{
    parser->token = scan(value, parser->scanner);
    *place = parser->place;
    if (parser->token)
        base_buf_put(&parser->tokens, &(struct sql_token){ parser->token, *place },
                     sizeof(struct sql_token));
    if (parser->token == T_NAME && value->T_NAME.len > SQL_NAME_BYTES_MAX)
        sql_wrong(parser->source, place->from, "A name is longer than %d bytes", SQL_NAME_BYTES_MAX);
    return sql_spend(parser->source->work, 8 * SQL_EFFORT_NODE) ? parser->token : T_SQL_YYerror;
}

void sql_parse(struct sql_source *source)
{
    struct sql_parser parser = { source };
    struct base_bytes text = source->text;
    if (text.len == 0 || text.len > SQL_TEXT_BYTES_MAX)
        sql_wrong(source, 0, "A query must have 1 to %d bytes", SQL_TEXT_BYTES_MAX);
    else if (memchr(text.data, 0, text.len) || !base_is_utf8(text))
        sql_wrong(source, 0, "A query must be UTF-8 without NUL. Write other bytes as b'\\x00'");
    if (sql_failed(source->work))
        return;
    BASE_ASSERT(yylex_init_extra(&parser, &parser.scanner) == 0);
    yy_scan_bytes((const char *)text.data, (int)text.len, parser.scanner);
    BASE_ASSERT(sql_yyparse(&parser) == 0 || sql_failed(source->work));
    yylex_destroy(parser.scanner);
    sql_shape_make(&parser);
    base_buf_free(&parser.tokens);
}
