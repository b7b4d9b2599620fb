#include "redis/command/acl/user.h"

#include "base/ascii.h"
#include "base/memory.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

struct user *
user_new(struct bytes name)
{
    struct user *user = mem_must_zero(sizeof(*user) + name.size + 1);

    if (name.size > 0) memcpy(user + 1, name.data, name.size);
    user->references = 1;
    user->name = bytes_of(user + 1, name.size);
    (void)user_add_selector(user);
    return user;
}

struct user *
user_retain(struct user *user)
{
    if (user != NULL) atomic_fetch_add(&user->references, 1);
    return user;
}

void
user_release(struct user *user)
{
    if (user == NULL || atomic_fetch_sub(&user->references, 1) > 1) return;
    user_drop_selectors(user, 0);
    mem_free(user->selectors);
    buf_deinit(&user->hashes);
    buf_deinit(&user->text);
    mem_free(user);
}

struct selector *
user_add_selector(struct user *user)
{
    user->selectors = mem_must_array(user->selectors, user->selector_count + 1,
                                     sizeof(*user->selectors));
    user->selectors[user->selector_count] = (struct selector){0};
    return &user->selectors[user->selector_count++];
}

void
user_drop_selectors(struct user *user, uint32_t count)
{
    while (user->selector_count > count) {
        struct selector *last = &user->selectors[--user->selector_count];

        buf_deinit(&last->command_rules);
        buf_deinit(&last->first_args);
        buf_deinit(&last->keys);
        buf_deinit(&last->channels);
    }
}

/* ---- passwords ---- */

void
user_hash_password(struct bytes password, char hash[USER_HASH_BYTES])
{
    unsigned char digest[SHA256_DIGEST_LENGTH];
    const unsigned char *result =
        SHA256((const unsigned char *)password.data, password.size, digest);

    ASSERT(result != NULL);
    ascii_write_hex(hash, digest, sizeof(digest));
}

bool
user_password_is_in(struct bytes hashes, struct bytes password)
{
    struct bytes known;
    char hash[USER_HASH_BYTES];
    bool has = false;

    user_hash_password(password, hash);
    while (ascii_next_word(&hashes, &known))
        has |= CRYPTO_memcmp(known.data, hash, sizeof(hash)) == 0;
    return has;
}

/* ---- descriptions ---- */

/* Append a word to the list that began at `start`. */
static void
add_word(struct buf *out, size_t start, const char *prefix, struct bytes word)
{
    buf_must_printf(out, "%s%s", out->used > start ? " " : "", prefix);
    buf_must_add(out, word.data, word.size);
}

void
user_describe_commands(const struct selector *selector, struct buf *out)
{
    struct bytes rest = buf_bytes(&selector->command_rules), rule;

    buf_must_printf(out, "%c@all", selector->starts_with_all ? '+' : '-');
    while (ascii_next_word(&rest, &rule))
        add_word(out, 0, "", rule);
}

void
user_describe_keys(const struct selector *selector, struct buf *out)
{
    static const char *const prefixes[] = {
        [USER_READ] = "%R~", [USER_WRITE] = "%W~", [USER_READ_WRITE] = "~"};
    struct bytes rest = buf_bytes(&selector->keys), word;
    size_t start = out->used;

    if (selector->has_all_keys) buf_must_printf(out, "~*");
    while (ascii_next_word(&rest, &word))
        add_word(out, start, prefixes[word.data[0] - '0'], user_skip(word, 1));
}

void
user_describe_channels(const struct selector *selector, struct buf *out)
{
    struct bytes rest = buf_bytes(&selector->channels), word;
    size_t start = out->used;

    if (selector->has_all_channels) buf_must_printf(out, "&*");
    while (ascii_next_word(&rest, &word))
        add_word(out, start, "&", user_skip(word, 1));
}

void
user_describe_databases(const struct selector *selector, struct buf *out)
{
    const char *separator = "db=";
    uint32_t db;

    for (db = 0; db < STORE_DBS; db++) {
        if (!(selector->databases[db / 64] >> db % 64 & 1)) continue;
        buf_must_printf(out, "%s%u", separator, db);
        separator = ",";
    }
    if (*separator != ',') buf_must_printf(out, "resetdbs");
}

static void
describe_selector(const struct selector *selector, struct buf *out)
{
    size_t start = out->used;

    user_describe_keys(selector, out);
    if (out->used > start) buf_must_add(out, " ", 1);
    if (!selector->has_all_channels) buf_must_printf(out, "resetchannels ");
    start = out->used;
    user_describe_channels(selector, out);
    if (out->used > start) buf_must_add(out, " ", 1);
    if (selector->limits_databases) {
        user_describe_databases(selector, out);
        buf_must_add(out, " ", 1);
    }
    user_describe_commands(selector, out);
}

void
user_seal(struct user *user)
{
    const struct selector *root = &user->selectors[0];
    struct bytes rest = buf_bytes(&user->hashes), hash;
    struct buf *out = &user->text;
    uint32_t i;

    out->used = 0;
    buf_must_printf(out, "%s%s %ssanitize-payload", user->is_on ? "on" : "off",
                    user->is_nopass ? " nopass" : "",
                    user->skips_sanitizing ? "skip-" : "");
    while (ascii_next_word(&rest, &hash))
        add_word(out, 0, "#", hash);
    buf_must_add(out, " ", 1);
    user->rights_at = out->used;
    describe_selector(root, out);
    for (i = 1; i < user->selector_count; i++) {
        buf_must_printf(out, " (");
        describe_selector(&user->selectors[i], out);
        buf_must_printf(out, ")");
    }
    user->is_unrestricted =
        root->starts_with_all && root->command_rules.used == 0 &&
        root->has_all_keys && root->has_all_channels && !root->limits_databases;
}
