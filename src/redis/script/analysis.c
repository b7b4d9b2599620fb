#include "redis/script/analysis.h"

#include "redis/command/txn/packed.h"
#include "redis/script/shebang.h"

static bool
is_in_word(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c >= '0' && c <= '9') || c == '_';
}

/* Take the next word, or one other character. Return nothing at the end. */
static struct bytes
next_token(struct bytes *rest)
{
    const char *at = rest->data, *end = at + rest->size, *start;

    while (at < end && (unsigned char)*at <= ' ')
        at++;
    for (start = at; at < end && is_in_word(*at);)
        at++;
    if (at == start && at < end) at++;
    *rest = bytes_of(at, (size_t)(end - at));
    return bytes_of(start, (size_t)(at - start));
}

#define IS(token, text) bytes_equal(token, BYTES_LIT(text))

/* Read what follows the word `redis`. Return false if that may do anything. A
 * call of a command gives its row, and leaves `rest` at its arguments. */
static bool
read_use(struct bytes *rest, const struct cmd_spec **spec)
{
    enum { DOT, MEMBER, BRACKET, QUOTE, NAME, END_QUOTE, NEXT, TOKENS };
    struct bytes tokens[TOKENS], member;

    *spec = NULL;
    for (uint32_t i = 0; i < TOKENS; i++)
        tokens[i] = next_token(rest);
    member = tokens[MEMBER];
    if (!IS(tokens[DOT], ".")) return false;
    if (!IS(member, "call") && !IS(member, "pcall"))
        return IS(member, "error_reply") || IS(member, "status_reply") ||
               IS(member, "sha1hex") || IS(member, "setresp") ||
               IS(member, "replicate_commands");
    if (IS(tokens[END_QUOTE], ".")) { /* as in JSON.GET */
        tokens[NAME].size += 1 + tokens[NEXT].size;
        tokens[END_QUOTE] = next_token(rest);
        tokens[NEXT] = next_token(rest);
    }
    if (!IS(tokens[BRACKET], "(") ||
        !(IS(tokens[QUOTE], "'") || IS(tokens[QUOTE], "\"")) ||
        !bytes_equal(tokens[QUOTE], tokens[END_QUOTE]) ||
        !(IS(tokens[NEXT], ",") || IS(tokens[NEXT], ")")))
        return false;
    *spec = cmd_find(&tokens[NAME], 1);
    return *spec != NULL;
}

static bool
is_reading_use(struct bytes rest)
{
    const struct cmd_spec *spec;

    return read_use(&rest, &spec) && (spec == NULL || packed_only_reads(spec));
}

static bool
may_reach_globals(struct bytes word)
{
    return IS(word, "_G") || IS(word, "getfenv") || IS(word, "setfenv") ||
           IS(word, "load") || IS(word, "loadstring") ||
           IS(word, "getmetatable");
}

uint32_t
analysis_add_flags(struct bytes source, uint32_t flags)
{
    if (!(flags & SCRIPT_NO_SHEBANG)) return flags;
    while (source.size > 0) {
        struct bytes token = next_token(&source);

        if (IS(token, "redis") || IS(token, "server")
                ? !is_reading_use(source)
                : may_reach_globals(token))
            return flags;
    }
    return flags | SCRIPT_ONLY_READS;
}

/* ---- Plain scripts ---- */

enum { PLAIN_BYTES_MAX = 4096 };

/* Take `[N]`, after the word KEYS. */
static bool
take_index(struct bytes *rest)
{
    struct bytes open = next_token(rest), number = next_token(rest);

    return IS(open, "[") && number.size > 0 && number.data[0] >= '1' &&
           number.data[0] <= '9' && IS(next_token(rest), "]");
}

/* Return true if the next token cannot continue an expression. */
static bool
ends_statement(struct bytes rest)
{
    struct bytes token = next_token(&rest);

    if (IS(token, "-")) return rest.size > 0 && rest.data[0] == '-';
    return token.size == 0 || IS(token, ";") ||
           (is_in_word(token.data[0]) && !IS(token, "and") && !IS(token, "or"));
}

/* Return true if a list of names or fields may go on to an assignment. */
static bool
may_be_assigned(struct bytes rest)
{
    for (int depth = 0;;) {
        struct bytes token = next_token(&rest);

        if (token.size == 0 || (IS(token, ")") && depth == 0)) return false;
        if (IS(token, "=") && depth == 0)
            return rest.size == 0 || rest.data[0] != '=';
        depth +=
            IS(token, "(") + IS(token, "[") - IS(token, ")") - IS(token, "]");
    }
}

/* Return true if the name's first use is `local name = KEYS[N]`, and no later
 * one can give it another value. */
static bool
is_name_of_key(struct bytes source, struct bytes name)
{
    struct bytes previous = {0};
    bool is_declared = false;

    for (struct bytes token; (token = next_token(&source)).size > 0;
         previous = token) {
        if (!bytes_equal(token, name)) continue;
        if (is_declared) {
            if (IS(previous, "local") || may_be_assigned(source)) return false;
        } else if (IS(previous, "local") && IS(next_token(&source), "=") &&
                   IS(next_token(&source), "KEYS") && take_index(&source) &&
                   ends_statement(source)) {
            is_declared = true;
        } else {
            return false;
        }
    }
    return is_declared;
}

/* Return true if a command's arguments begin with an element of KEYS. */
static bool
begins_with_key(struct bytes source, struct bytes *rest)
{
    struct bytes key = next_token(rest), end;

    if (IS(key, "KEYS") ? !take_index(rest) : !is_name_of_key(source, key))
        return false;
    end = next_token(rest);
    return IS(end, ",") || IS(end, ")");
}

/* `rest` follows the word `redis`. DEL and the like may have only one key. */
static bool
is_plain_use(struct bytes source, struct bytes rest)
{
    const struct cmd_spec *spec;

    if (!read_use(&rest, &spec)) return false;
    if (spec == NULL || strcmp(spec->name, "time") == 0) return true;
    return spec->batching != CMD_BATCHING_NEVER && spec->key_first == 1 &&
           !(spec->flags & CMD_NESTS) && begins_with_key(source, &rest) &&
           (spec->key_shape == CMD_KEYS_ONE ||
            (spec->route == CMD_ROUTE_SPLIT && rest.data[-1] == ')'));
}

static bool
may_repeat(struct bytes word)
{
    return IS(word, "for") || IS(word, "while") || IS(word, "repeat") ||
           IS(word, "function");
}

/* Any other use of KEYS could change the table. */
static bool
only_indexes(struct bytes previous, struct bytes rest)
{
    struct bytes after;

    if (IS(previous, "#")) return true;
    if (!take_index(&rest)) return false;
    after = rest;
    return !may_be_assigned(rest) ||
           (ends_statement(after) && IS(previous, "="));
}

bool
analysis_is_plain(struct bytes source)
{
    struct bytes rest = source, previous = {0};

    if (source.size > PLAIN_BYTES_MAX) return false;
    for (struct bytes token; (token = next_token(&rest)).size > 0;
         previous = token) {
        if (IS(token, "redis") || IS(token, "server")
                ? !is_plain_use(source, rest)
            : IS(token, "KEYS") ? !only_indexes(previous, rest)
                                : may_repeat(token) || may_reach_globals(token))
            return false;
    }
    return true;
}
