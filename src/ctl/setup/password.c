#include "ctl/setup/password.h"

#include "base/ascii.h"
#include "base/compare.h"
#include "base/memory.h"
#include "config/line.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <sys/random.h>

void
password_new(char out[PASSWORD_ROOM])
{
    unsigned char random[PASSWORD_ROOM / 2];
    int result = getentropy(random, sizeof(random));

    ASSERT(result == 0);
    ascii_write_hex(out, random, sizeof(random));
    out[2 * sizeof(random)] = '\0';
}

void
password_rule(struct bytes password, char out[PASSWORD_RULE_ROOM])
{
    unsigned char hash[SHA256_DIGEST_LENGTH];

    (void)SHA256((const unsigned char *)password.data, password.size, hash);
    out[0] = '#';
    ascii_write_hex(out + 1, hash, sizeof(hash));
    out[1 + 2 * sizeof(hash)] = '\0';
}

/* Walks over the words of a line, so that an edit keeps the rest as typed. */
struct words {
    struct bytes rest;
    char *scratch; /* owned */
    uint32_t count;
    struct bytes typed; /* the present word, with the blanks before it */
    struct bytes word;  /* the same without blanks and quotes */
};

static struct words
words_of(struct bytes line)
{
    char *scratch = mem_must(line.size + 1);

    return (struct words){.rest = line_before_comment(line, scratch, 2, true),
                          .scratch = scratch};
}

static bool
next_word(struct words *words)
{
    struct bytes rest = words->rest;

    for (size_t size = 1; size <= rest.size; size++) {
        if (size < rest.size && strchr(" \t\r\n", rest.data[size]) == NULL)
            continue;
        words->typed = bytes_of(rest.data, size);
        if (line_split(words->typed, words->scratch, &words->word, 1) != 1)
            continue;
        words->rest = bytes_of(rest.data + size, rest.size - size);
        words->count++;
        return true;
    }
    return false;
}

static bool
is_password(const struct words *words)
{
    return words->count > 2 && words->word.size > 0 &&
           (words->word.data[0] == '>' || words->word.data[0] == '#');
}

static void
hash_word(struct bytes word, char out[PASSWORD_RULE_ROOM])
{
    if (word.data[0] == '#') {
        memset(out, 0, PASSWORD_RULE_ROOM);
        memcpy(out, word.data, min_u64(word.size, PASSWORD_RULE_ROOM - 1));
    } else {
        password_rule(bytes_of(word.data + 1, word.size - 1), out);
    }
}

void
password_list(struct bytes line, struct buf *rules)
{
    struct words words = words_of(line);
    char rule[PASSWORD_RULE_ROOM];

    while (next_word(&words)) {
        if (!is_password(&words)) continue;
        hash_word(words.word, rule);
        buf_must_add(rules, rule, sizeof(rule));
    }
    mem_free(words.scratch);
}

bool
password_is_listed(struct bytes rules, const char *rule)
{
    for (size_t at = 0; at < rules.size; at += PASSWORD_RULE_ROOM) {
        if (strcmp(rules.data + at, rule) == 0) return true;
    }
    return false;
}

bool
password_add(struct bytes line, struct bytes password, struct buf *out)
{
    struct words words = words_of(line);
    char rule[PASSWORD_RULE_ROOM];
    size_t end = 0;

    while (next_word(&words)) {
        if (is_password(&words)) end = (size_t)(words.rest.data - line.data);
    }
    mem_free(words.scratch);
    if (end == 0) return false;
    password_rule(password, rule);
    buf_must_add(out, line.data, end);
    buf_must_printf(out, " %s", rule);
    buf_must_add(out, line.data + end, line.size - end);
    return true;
}

void
password_drop(struct bytes line, struct bytes rules, struct buf *out)
{
    struct words words = words_of(line);
    char rule[PASSWORD_RULE_ROOM];

    while (next_word(&words)) {
        if (is_password(&words)) {
            hash_word(words.word, rule);
            if (password_is_listed(rules, rule)) continue;
        }
        buf_must_add(out, words.typed.data, words.typed.size);
    }
    buf_must_add(out, words.rest.data,
                 line.size - (size_t)(words.rest.data - line.data));
    mem_free(words.scratch);
}

static bool
is_about_login(struct bytes word)
{
    static const char *const flags[] = {"on", "off", "nopass", "resetpass",
                                        "reset"};

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (bytes_is_nocase(word, flags[i])) return true;
    }
    return word.size > 0 && strchr("><#!", word.data[0]) != NULL;
}

bool
password_copy_rights(struct bytes line, struct buf *out)
{
    struct words words = words_of(line);
    bool has_only_rights = true;

    while (next_word(&words)) {
        if (words.count <= 2) continue;
        if (is_about_login(words.word)) {
            has_only_rights = false;
        } else {
            buf_must_add(out, words.typed.data, words.typed.size);
        }
    }
    mem_free(words.scratch);
    return has_only_rights;
}
