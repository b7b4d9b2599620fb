#include "node/settings/access.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "bus/secrets.h"
#include "command/acl/denials.h"
#include "command/acl/login.h"
#include "command/acl/requirepass.h"
#include "command/acl/users.h"
#include "config/choices.h"
#include "node/inside.h"
#include "node/settings/feature.h"

/* A named version may never arrive, because its node joins another ring or
 * dies. After so many comparisons, this node has what the others have. */
enum { COMPARISONS_MAX = 5 };

void
access_start(struct node *node, const struct node_config *config)
{
    struct access *access = &node->access;

    access->is_new = true;
    memcpy(access->name, config->name, sizeof(access->name));
    users_init(&node->shared.users, node->catalog.catalog,
               bytes_of(access->name, sizeof(access->name)));
    if (config->users != NULL)
        node_adopt_users(node, config->users, config->store.wall_ms);
}

static void
adopt_requirepass(struct node *node)
{
    char *password = settings_text(node->shared.settings, SETTING_REQUIREPASS);

    requirepass_adopt(&node->shared, bytes_str(password),
                      node->workers[0].env->wall_ms);
    mem_free(password);
}

/* Give the bus the keys that it accepts if the ring has no secret. */
static void
set_bus_seed(struct node *node, const uint8_t seed[LINK_SEED_BYTES])
{
    struct link_keys *keys = &node->access.keys;

    lock_take(&keys->lock);
    memcpy(keys->seed, seed, sizeof(keys->seed));
    lock_drop(&keys->lock);
}

static void
set_bus_password(struct node *node)
{
    struct link_keys *keys = &node->access.keys;

    _Static_assert(sizeof(keys->password) == USER_HASH_BYTES, "a hash");
    lock_take(&keys->lock);
    (void)requirepass_get(&node->shared, keys->password);
    lock_drop(&keys->lock);
}

void
access_begin(struct node *node)
{
    struct ring *ring = node->ring;
    uint8_t seed[LINK_SEED_BYTES];

    /* Like Redis, a node without peers returns to its configuration. */
    if (ring == NULL || members_count(ring->members) <= 1) {
        catalog_forget(node->catalog.catalog, CATALOG_NODE_PASSWORDS);
        catalog_forget(node->catalog.catalog, CATALOG_SENTINEL_PASSWORD);
        catalog_forget(node->catalog.catalog, CATALOG_RING_PASSWORD);
    }
    adopt_requirepass(node);
    if (ring == NULL || !ring->link.lacks_secret) return;
    members_hash_seed(ring->members, seed);
    set_bus_seed(node, seed);
    set_bus_password(node);
    ring->link.keys = &node->access.keys;
}

void
access_end(struct node *node)
{
    users_deinit(&node->shared.users);
    denials_trim(&node->shared.denials, 0);
}

void
node_adopt_users(struct node *node, const struct user_list *users,
                 int64_t wall_ms)
{
    users_adopt_file(&node->shared.users, users, wall_ms);
}

void
access_reload_password(struct node *node, struct bytes password,
                       int64_t wall_ms)
{
    if (node->ring == NULL || atomic_load(&node->ring->view->is_alone))
        catalog_forget(node->catalog.catalog, CATALOG_RING_PASSWORD);
    requirepass_adopt(&node->shared, password, wall_ms);
}

/* ---- connections ---- */

void
access_open(struct worker *worker, struct client *client,
            const struct open_info *info)
{
    struct cmd_env *env = worker->env;

    login_reset(env, client);
    if (info->common_name != NULL && info->common_name[0] != '\0' &&
        settings_int(env->shared->settings, SETTING_TLS_AUTH_CLIENTS_USER) ==
            CERT_USER_COMMON_NAME)
        login_with_certificate(env, client, bytes_str(info->common_name));
}

void
access_review(struct worker *worker)
{
    uint64_t generation = atomic_load(&worker->node->shared.users.generation);
    struct session *session;

    if (generation == worker->users_generation) return;
    worker->users_generation = generation;
    for (session = worker->first; session != NULL; session = session->next) {
        struct client *client = &session->client;

        if (!login_is_stale(worker->env, client) ||
            login_review(worker->env, client))
            continue;
        client->flags |= CLIENT_KILLED;
        inside_wake(worker, session);
    }
}

/* ---- waiting for the ring's users ---- */

/* The lock is held. Return true if users are awaited. */
static bool
update(struct node *node)
{
    const struct access *access = &node->access;
    struct catalog *catalog = node->catalog.catalog;
    bool is_awaited =
        access->is_new && access->comparisons < COMPARISONS_MAX &&
        (access->heard_users > catalog_newest(catalog, CATALOG_USERS) ||
         access->heard_password >
             catalog_newest(catalog, CATALOG_RING_PASSWORD));

    users_refresh(&node->shared.users);
    if (requirepass_refresh(&node->shared) && node->ring != NULL &&
        (access->is_new || atomic_load(&node->ring->view->is_alone)))
        users_recheck_logins(&node->shared.users);
    users_set_awaited(&node->shared.users, is_awaited);
    set_bus_password(node);
    return is_awaited;
}

/* Return the version for which a peer should wait, or 0. */
static uint64_t
version_of(struct node *node, enum catalog_kind kind)
{
    const struct ring *ring = node->ring;

    /* Before a node has joined, the versions of its own users mean nothing. */
    if (ring->is_first_run && !atomic_load(&ring->is_active) &&
        atomic_load(&node->shared.is_loading))
        return 0;
    return catalog_newest(node->catalog.catalog, kind);
}

static void
put_announcement(struct node *node, const struct link *link, struct buf *out)
{
    uint64_t users = version_of(node, CATALOG_USERS);
    struct buf records = {0};

    if (users == 0 && link->ring->secrets == NULL &&
        atomic_load(&node->shared.users.requirepass.announcement) == 0)
        return;
    wire_put_u64(out, users);
    wire_put_u64(out, version_of(node, CATALOG_RING_PASSWORD));
    requirepass_announce(&node->shared, &records);
    wire_put_bytes(out, buf_bytes(&records));
    if (link->ring->secrets != NULL)
        wire_put_u64(out, secrets_fingerprint(link));
    buf_deinit(&records);
}

static void
take_announcement(struct node *node, struct link *link,
                  struct bytes announcement)
{
    struct access *access = &node->access;
    struct wire_reader reader = wire_reader(announcement);
    uint64_t users = wire_u64(&reader), password = wire_u64(&reader);
    struct bytes records = wire_bytes(&reader);

    lock_take(&access->lock);
    access->heard_users = max_u64(access->heard_users, users);
    /* An older release names only the users. */
    if (!reader.is_bad) {
        access->heard_password = max_u64(access->heard_password, password);
        (void)catalog_merge(node->catalog.catalog, records);
        link->peer_secret = wire_u64(&reader);
    }
    (void)update(node);
    lock_drop(&access->lock);
}

void
access_follow_catalog(struct node *node, bool is_comparison)
{
    lock_take(&node->access.lock);
    if (is_comparison && atomic_load(&node->shared.users.is_awaited))
        node->access.comparisons++;
    (void)update(node);
    lock_drop(&node->access.lock);
}

void
access_join(struct node *node)
{
    lock_take(&node->access.lock);
    node->access.is_new = true;
    node->access.comparisons = 0;
    /* A CONFIG SET from before the join counts as this node's configuration. */
    catalog_forget(node->catalog.catalog, CATALOG_RING_PASSWORD);
    adopt_requirepass(node);
    (void)update(node);
    users_recheck_logins(&node->shared.users);
    lock_drop(&node->access.lock);
    set_bus_seed(node, node->ring->hash_seed);
}

void
access_send_features(struct worker *worker, struct bus_link *link)
{
    struct frame frame = {.type = FRAME_FEATURES};
    struct buf payload = {0};

    wire_put_u8(&payload, FEATURE_LEVEL_MAX);
    put_announcement(worker->node, &link->link, &payload);
    frame.payload = buf_bytes(&payload);
    if (link->peer_level == 0) link->peer_level = FEATURE_LEVEL_ORDERED;
    bus_write(worker, link, &frame, false);
    buf_deinit(&payload);
}

void
access_take_features(struct worker *worker, struct bus_link *link,
                     const struct frame *frame)
{
    if (frame->payload.size == 0 || frame->payload.data[0] == 0)
        link_break(&link->link, "malformed FEATURES frame");
    else
        link->peer_level = (uint8_t)frame->payload.data[0];
    if (frame->payload.size >= 9)
        take_announcement(
            worker->node, &link->link,
            bytes_of(frame->payload.data + 1, frame->payload.size - 1));
}

/* The catalog does not reach a node that is still joining. So tell every link
 * when the passwords or the ring secret change. */
static void
announce_passwords(struct worker *worker)
{
    uint64_t announcement =
        atomic_load(&worker->node->shared.users.requirepass.announcement);
    struct bus_link *link;

    if (worker->bus == NULL) return;
    announcement += secrets_changes(&worker->node->ring->link);
    if (announcement == worker->announced_passwords) return;
    worker->announced_passwords = announcement;
    set_bus_password(worker->node);
    for (link = worker->bus->links; link != NULL; link = link->next)
        if (bus_is_open(link)) access_send_features(worker, link);
}

static bool
is_default_user_open(struct cmd_shared *shared)
{
    struct user *user;
    bool has_commands;

    if (!login_is_open(shared)) return false;
    user = users_find(&shared->users, BYTES_LIT("default"));
    has_commands = user == NULL || user->selector_count > 1 ||
                   user->selectors[0].starts_with_all ||
                   user->selectors[0].command_rules.used > 0;
    user_release(user);
    return has_commands;
}

static void
warn_if_open(struct node *node)
{
    struct cmd_shared *shared = &node->shared;
    bool is_open =
        !settings_text_is(shared->settings, SETTING_ACLFILE, BYTES_LIT("")) &&
        is_default_user_open(shared);

    if (is_open && !node->access.has_warned) {
        log_line(LOG_LEVEL_WARNING,
                 "aclfile is set, but the default user needs no password, so "
                 "any client can run commands; give it a password or add "
                 "'user default off' to the file");
    }
    node->access.has_warned = is_open;
}

void
access_tick(struct worker *worker)
{
    struct node *node = worker->node;
    struct access *access = &node->access;

    access_review(worker);
    announce_passwords(worker);
    if (worker->index != 0 || atomic_load(&node->shared.is_loading)) return;
    if (!login_is_provisional(&node->shared)) warn_if_open(node);
    if (node->ring == NULL) return;
    lock_take(&access->lock);
    if (access->is_new &&
        (!update(node) || atomic_load(&node->ring->view->is_alone))) {
        access->is_new = false;
        (void)update(node);
    }
    lock_drop(&access->lock);
}

/* ---- for commands ---- */

const char *
access_read_file(struct cmd_call *call, struct buf *text)
{
    const struct node_effects *effects = &inside_worker(call)->node->effects;

    if (effects->read_acl_file == NULL) return "this node has no files";
    return effects->read_acl_file(effects->self, text);
}

const char *
access_write_file(struct cmd_call *call, struct bytes text)
{
    const struct node_effects *effects = &inside_worker(call)->node->effects;

    if (effects->write_acl_file == NULL) return "this node has no files";
    return effects->write_acl_file(effects->self, text);
}

bool
access_random(struct cmd_call *call, void *out, size_t size)
{
    const struct node_effects *effects = &inside_worker(call)->node->effects;

    if (effects->random != NULL) effects->random(effects->self, out, size);
    return effects->random != NULL;
}
