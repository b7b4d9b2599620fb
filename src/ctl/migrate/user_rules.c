#include "ctl/migrate/user_rules.h"

#include "base/ascii.h"

bool
user_rules_has(struct bytes line, struct bytes word)
{
    while (line.size > 0) {
        if (bytes_equal(ascii_take_until(&line, ' '), word)) return true;
    }
    return false;
}

static struct bytes
next_rule(struct bytes *rules)
{
    struct bytes word;

    do {
        word = ascii_take_until(rules, ' ');
    } while (
        user_rules_has(BYTES_LIT(USER_RULES_NEUTRAL " resetchannels"), word));
    return word;
}

bool
user_rules_equal(struct bytes a, struct bytes b)
{
    while (a.size > 0 || b.size > 0) {
        if (!bytes_equal(next_rule(&a), next_rule(&b))) return false;
    }
    return true;
}

/* A line is "user NAME RULES". */
struct bytes
user_rules_at(const redisReply *list, size_t index, struct bytes *rules)
{
    *rules = value_bytes(value_at(list, index));
    (void)ascii_take_until(rules, ' ');
    return ascii_take_until(rules, ' ');
}

bool
user_rules_find(const redisReply *list, struct bytes name, struct bytes *rules)
{
    for (size_t i = 0; i < value_count(list); i++) {
        if (bytes_equal(user_rules_at(list, i, rules), name)) return true;
    }
    return false;
}

static void
add_words(struct buf *words, struct bytes line, const char *omitted)
{
    while (line.size > 0) {
        struct bytes word = ascii_take_until(&line, ' ');

        if (!user_rules_has(bytes_str(omitted), word))
            buf_must_add(words, &word, sizeof(word));
    }
}

redisReply *
user_rules_set(struct pipeline *server, struct bytes name, const char *reset,
               struct bytes rules, const char *omitted)
{
    struct buf words = {0};
    redisReply *reply;

    add_words(&words, BYTES_LIT("ACL SETUSER"), "");
    buf_must_add(&words, &name, sizeof(name));
    add_words(&words, bytes_str(reset), "");
    add_words(&words, rules, omitted);
    reply = pipeline_try(server, PIPELINE_ANY_DB,
                         (const struct bytes *)(void *)words.data,
                         (uint32_t)(words.used / sizeof(name)));
    buf_deinit(&words);
    return reply;
}
