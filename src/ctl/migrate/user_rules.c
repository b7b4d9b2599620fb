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
