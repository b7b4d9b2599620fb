#include "redis/command/acl/sentinel_password.h"

#include "base/memory.h"
#include "cluster/member/catalog.h"
#include "redis/command/acl/changes.h"

#include <openssl/crypto.h>

enum { RECORD_BYTES_MAX = 256 * USER_HASH_BYTES };

/* Return the time of the last CONFIG SET, or 0. */
static uint64_t
add_record(struct catalog *catalog, struct buf *hashes)
{
    size_t count;
    struct catalog_record **list =
        catalog_list(catalog, CATALOG_SENTINEL_PASSWORD, &count);
    uint64_t set_ms = count > 0 ? list[0]->version : 0;

    if (count > 0)
        buf_must_add(hashes, list[0]->value.data, list[0]->value.size);
    while (count > 0)
        catalog_release(list[--count]);
    mem_free(list);
    return set_ms;
}

/* Return the offset of the password's hash, or SIZE_MAX. */
static size_t
find(const struct buf *hashes, struct bytes password)
{
    char hash[USER_HASH_BYTES];

    user_hash_password(password, hash);
    for (size_t at = 0; at + sizeof(hash) <= hashes->used; at += sizeof(hash)) {
        if (CRYPTO_memcmp(hashes->data + at, hash, sizeof(hash)) == 0)
            return at;
    }
    return SIZE_MAX;
}

/* A removal replaces nothing, so a file can always close an open port. */
static bool
is_replaced(const struct buf *hashes, struct bytes password)
{
    return find(hashes, BYTES_LIT("")) != 0 &&
           find(hashes, password) != SIZE_MAX;
}

static void
add_hash(struct buf *hashes, struct bytes password)
{
    char hash[USER_HASH_BYTES];

    user_hash_password(password, hash);
    buf_must_add(hashes, hash, sizeof(hash));
}

void
sentinel_password_hash(const struct cmd_shared *shared,
                       char hash[USER_HASH_BYTES])
{
    char *own = settings_text(shared->settings, SETTING_SENTINEL_REQUIREPASS);
    struct buf hashes = {0};
    uint64_t set_ms = add_record(shared->users.catalog, &hashes);

    if (hashes.used >= USER_HASH_BYTES &&
        (own[0] == '\0' || set_ms >= (uint64_t)shared->facts.start_wall_ms ||
         is_replaced(&hashes, bytes_str(own))))
        memcpy(hash, hashes.data, USER_HASH_BYTES);
    else
        user_hash_password(bytes_str(own), hash);
    buf_deinit(&hashes);
    mem_free(own);
}

bool
sentinel_password_is(const struct cmd_shared *shared, struct bytes text)
{
    char right[USER_HASH_BYTES], given[USER_HASH_BYTES];

    sentinel_password_hash(shared, right);
    user_hash_password(text, given);
    return CRYPTO_memcmp(right, given, sizeof(right)) == 0;
}

void
sentinel_password_share(struct cmd_call *call, struct bytes old,
                        struct bytes password)
{
    struct users *users = &call->env->shared->users;
    struct buf known = {0}, value = {0}, change = {0};

    lock_take(&users->change_lock);
    (void)add_record(users->catalog, &known);
    if (find(&known, old) == SIZE_MAX) add_hash(&known, old);
    if (find(&known, password) != 0) add_hash(&value, password);
    buf_must_add(&value, known.data, min_u64(known.used, RECORD_BYTES_MAX));
    catalog_put(users->catalog, &change, CATALOG_SENTINEL_PASSWORD,
                BYTES_LIT("ring"), buf_bytes(&value), call->wall_ms);
    (void)catalog_merge(users->catalog, buf_bytes(&change));
    lock_drop(&users->change_lock);
    changes_publish(call, buf_bytes(&change));
    buf_deinit(&change);
    buf_deinit(&value);
    buf_deinit(&known);
}
