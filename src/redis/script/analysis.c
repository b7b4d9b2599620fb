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

/* Return true if what follows the word `redis` has no effect. */
static bool
is_reading_use(struct bytes rest)
{
    enum { DOT, MEMBER, BRACKET, QUOTE, NAME, END_QUOTE, NEXT, TOKENS };
    struct bytes tokens[TOKENS], member;
    const struct cmd_spec *spec;

    for (uint32_t i = 0; i < TOKENS; i++)
        tokens[i] = next_token(&rest);
    member = tokens[MEMBER];
    if (!IS(tokens[DOT], ".")) return false;
    if (!IS(member, "call") && !IS(member, "pcall"))
        return IS(member, "error_reply") || IS(member, "status_reply") ||
               IS(member, "sha1hex") || IS(member, "setresp") ||
               IS(member, "replicate_commands");
    if (IS(tokens[END_QUOTE], ".")) { /* as in JSON.GET */
        tokens[NAME].size += 1 + tokens[NEXT].size;
        tokens[END_QUOTE] = next_token(&rest);
        tokens[NEXT] = next_token(&rest);
    }
    if (!IS(tokens[BRACKET], "(") ||
        !(IS(tokens[QUOTE], "'") || IS(tokens[QUOTE], "\"")) ||
        !bytes_equal(tokens[QUOTE], tokens[END_QUOTE]) ||
        !(IS(tokens[NEXT], ",") || IS(tokens[NEXT], ")")))
        return false;
    spec = cmd_find(&tokens[NAME], 1);
    return spec != NULL && packed_only_reads(spec);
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
