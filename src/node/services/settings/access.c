#include "node/services/settings/access.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "bus/secrets.h"
#include "cluster/diagnosis/finding.h"
#include "cluster/member/catalog.h"
#include "config/choices.h"
#include "config/ring_file.h"
#include "node/services/service/api.h"
#include "node/services/settings/events.h"
#include "redis/command/acl/denials.h"
#include "redis/command/acl/login.h"
#include "redis/command/acl/requirepass.h"
#include "redis/command/acl/users.h"

/* A named version may never arrive, because its node joins another ring or
 * dies. After so many comparisons, this node has what the others have. */
enum { COMPARISONS_MAX = 5 };

struct access {
    struct lock lock;
    /* The highest versions that a peer has named. */
    uint64_t heard_users, heard_password;
    uint32_t comparisons; /* of the catalog, while users are awaited */
    bool is_new;          /* it has not yet served this ring with its users */
    bool has_warned;      /* worker 0: about an open default user */
    char name[NODE_NAME_BYTES];
    struct link_keys keys;
};

static struct access *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_ACCESS);
}

void
access_start(struct node *node, const struct node_config *config)
{
    struct access *access = state_of(node);

    access->is_new = true;
    memcpy(access->name, config->name, sizeof(access->name));
    users_init(&node_shared(node)->users, node_catalog(node),
               bytes_of(access->name, sizeof(access->name)));
    /* A node that has lost its catalog has no logins but the file's. */
    if (config->users != NULL &&
        !(ring_file_is_outdated(node_shared(node)->settings) &&
          catalog_newest(node_catalog(node), CATALOG_USER_FILES) > 0))
        node_adopt_users(node, config->users, config->store.wall_ms);
}

static void
adopt_requirepass(struct node *node)
{
    const struct settings *settings = node_shared(node)->settings;
    char *password;

    if (ring_file_is_outdated(settings) && requirepass_keep(node_shared(node)))
        return;
    password = settings_text(settings, SETTING_REQUIREPASS);
    requirepass_adopt(node_shared(node), bytes_str(password),
                      worker_env(node_worker(node, 0))->wall_ms);
    mem_free(password);
}

/* Give the bus the keys that it accepts if the ring has no secret. */
static void
set_bus_seed(struct node *node, const uint8_t seed[LINK_SEED_BYTES])
{
    struct link_keys *keys = &state_of(node)->keys;

    lock_take(&keys->lock);
    memcpy(keys->seed, seed, sizeof(keys->seed));
    lock_drop(&keys->lock);
}

void
access_set_bus_password(struct node *node)
{
    struct link_keys *keys = &state_of(node)->keys;

    static_assert(sizeof(keys->password) == USER_HASH_BYTES, "a hash");
    lock_take(&keys->lock);
    (void)requirepass_get(node_shared(node), keys->password);
    lock_drop(&keys->lock);
}

static void
access_begin(struct node *node, const struct node_config *config)
{
    struct ring *ring = node_ring(node);
    uint8_t seed[LINK_SEED_BYTES];

    (void)config;
    /* Like Redis, a node without peers returns to its configuration. */
    if (ring == NULL || members_count(ring_members(ring)) <= 1) {
        if (!ring_file_is_outdated(node_shared(node)->settings))
            catalog_forget(node_catalog(node), CATALOG_NODE_PASSWORDS);
        catalog_forget(node_catalog(node), CATALOG_SENTINEL_PASSWORD);
        catalog_forget(node_catalog(node), CATALOG_RING_PASSWORD);
    }
    adopt_requirepass(node);
    if (ring == NULL || !ring_link(ring)->lacks_secret) return;
    members_hash_seed(ring_members(ring), seed);
    set_bus_seed(node, seed);
    access_set_bus_password(node);
    ring_link(ring)->keys = &state_of(node)->keys;
}

void
access_end(struct node *node)
{
    users_deinit(&node_shared(node)->users);
    denials_trim(&node_shared(node)->denials, 0);
}

void
node_adopt_users(struct node *node, const struct user_list *users,
                 int64_t wall_ms)
{
    users_adopt_file(&node_shared(node)->users, users, wall_ms);
}

void
access_reload_password(struct node *node, struct bytes password,
                       int64_t wall_ms)
{
    if (node_ring(node) == NULL ||
        atomic_load(&ring_view(node_ring(node))->is_alone))
        catalog_forget(node_catalog(node), CATALOG_RING_PASSWORD);
    requirepass_adopt(node_shared(node), password, wall_ms);
}

/* ---- connections ---- */

void
access_open(struct worker *worker, struct client *client,
            const struct open_info *info)
{
    struct cmd_env *env = worker_env(worker);

    login_reset(env, client);
    if (info->common_name != NULL && info->common_name[0] != '\0' &&
        settings_int(env->shared->settings, SETTING_TLS_AUTH_CLIENTS_USER) ==
            CERT_USER_COMMON_NAME)
        login_with_certificate(env, client, bytes_str(info->common_name));
}

void
access_review(struct worker *worker)
{
    uint64_t generation = atomic_load(&worker_shared(worker)->users.generation);
    uint64_t *reviewed = worker_state(worker, SERVICE_ACCESS);
    struct session *session;

    if (generation == *reviewed) return;
    *reviewed = generation;
    for (session = worker_sessions(worker); session != NULL;
         session = session->next) {
        struct client *client = &session->client;

        if (!login_is_stale(worker_env(worker), client) ||
            login_review(worker_env(worker), client))
            continue;
        client->flags |= CLIENT_KILLED;
        worker_wake(worker, session);
    }
}

/* ---- waiting for the ring's users ---- */

/* The lock is held. Return true if users are awaited. */
static bool
update(struct node *node)
{
    const struct access *access = state_of(node);
    struct catalog *catalog = node_catalog(node);
    bool is_awaited =
        access->is_new && access->comparisons < COMPARISONS_MAX &&
        (access->heard_users > catalog_newest(catalog, CATALOG_USERS) ||
         access->heard_password >
             catalog_newest(catalog, CATALOG_RING_PASSWORD));

    users_refresh(&node_shared(node)->users);
    if (requirepass_refresh(node_shared(node)) && node_ring(node) != NULL &&
        (access->is_new || atomic_load(&ring_view(node_ring(node))->is_alone)))
        users_recheck_logins(&node_shared(node)->users);
    users_set_awaited(&node_shared(node)->users, is_awaited);
    access_set_bus_password(node);
    return is_awaited;
}

/* Return the version for which a peer should wait, or 0. */
static uint64_t
version_of(struct node *node, enum catalog_kind kind)
{
    const struct ring *ring = node_ring(node);

    /* Before a node has joined, the versions of its own users mean nothing. */
    if (ring_is_first_run(ring) && !ring_is_active(ring) &&
        atomic_load(&node_shared(node)->is_loading))
        return 0;
    return catalog_newest(node_catalog(node), kind);
}

void
access_put_announcement(struct node *node, const struct link *link,
                        bool is_followed, struct buf *out)
{
    uint64_t users = version_of(node, CATALOG_USERS);
    struct buf records = {0};

    if (!is_followed && users == 0 && link->ring->secrets == NULL &&
        atomic_load(&node_shared(node)->users.requirepass.announcement) == 0)
        return;
    wire_put_u64(out, users);
    wire_put_u64(out, version_of(node, CATALOG_RING_PASSWORD));
    requirepass_announce(node_shared(node), &records);
    wire_put_bytes(out, buf_bytes(&records));
    if (link->ring->secrets != NULL)
        wire_put_u64(out, secrets_fingerprint(link));
    else if (is_followed)
        wire_put_u64(out, 0);
    buf_deinit(&records);
}

void
access_take_announcement(struct node *node, struct link *link,
                         struct wire_reader *reader)
{
    struct access *access = state_of(node);
    uint64_t users = wire_u64(reader), password = wire_u64(reader);
    struct bytes records = wire_bytes(reader);

    lock_take(&access->lock);
    access->heard_users = max_u64(access->heard_users, users);
    if (!reader->is_bad) {
        access->heard_password = max_u64(access->heard_password, password);
        (void)catalog_merge(node_catalog(node), records);
        link->peer_secret = wire_u64(reader);
    }
    (void)update(node);
    lock_drop(&access->lock);
}

void
access_follow_catalog(struct node *node, bool is_comparison)
{
    lock_take(&state_of(node)->lock);
    if (is_comparison && atomic_load(&node_shared(node)->users.is_awaited))
        state_of(node)->comparisons++;
    (void)update(node);
    lock_drop(&state_of(node)->lock);
}

void
access_join(struct node *node)
{
    lock_take(&state_of(node)->lock);
    state_of(node)->is_new = true;
    state_of(node)->comparisons = 0;
    /* A CONFIG SET from before the join counts as this node's configuration. */
    catalog_forget(node_catalog(node), CATALOG_RING_PASSWORD);
    adopt_requirepass(node);
    (void)update(node);
    users_recheck_logins(&node_shared(node)->users);
    lock_drop(&state_of(node)->lock);
    set_bus_seed(node, ring_hash_seed(node_ring(node)));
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
    struct cmd_shared *shared = node_shared(node);
    bool is_open =
        !settings_text_is(shared->settings, SETTING_ACLFILE, BYTES_LIT("")) &&
        is_default_user_open(shared);

    if (is_open && !state_of(node)->has_warned) {
        log_line(LOG_LEVEL_WARNING,
                 "aclfile is set, but the default user needs no password, so "
                 "any client can run commands; give it a password or add "
                 "'user default off' to the file");
    }
    state_of(node)->has_warned = is_open;
}

void
access_check(struct worker *worker, const struct diagnosis_sink *sink)
{
    if (users_outlast_file(&worker_shared(worker)->users,
                           worker_env(worker)->wall_ms))
        finding_report(sink, FINDING_USERS_KEPT, "",
                       "The files had users and now have none, so those users "
                       "were kept. Restore the files and reload, or remove the "
                       "users with ACL DELUSER.");
}

/* A start removes users before the node can record an event. */
static void
record_removals(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct buf names = {0};

    if (!users_take_removals(&worker_shared(worker)->users, &names)) return;
    ring_enter(worker);
    events_record(worker, EVENT_OPERATOR, "users", "node %u removed %.*s",
                  members_self_number(ring_members(ring)), (int)names.used,
                  names.data);
    ring_leave(worker);
    buf_deinit(&names);
}

static void
access_tick(struct worker *worker)
{
    struct node *node = worker_node(worker);
    struct access *access = state_of(node);

    if (atomic_load(&node_shared(node)->is_loading)) return;
    if (!login_is_provisional(node_shared(node))) warn_if_open(node);
    if (node_ring(node) == NULL) return;
    record_removals(worker);
    lock_take(&access->lock);
    if (access->is_new &&
        (!update(node) || atomic_load(&ring_view(node_ring(node))->is_alone))) {
        access->is_new = false;
        (void)update(node);
    }
    lock_drop(&access->lock);
}

/* ---- for commands ---- */

const char *
access_read_file(struct cmd_call *call, struct buf *text)
{
    const struct node_effects *effects =
        node_effects(worker_node(worker_of_call(call)));

    if (effects->read_acl_file == NULL) return "this node has no files";
    return effects->read_acl_file(effects->self, text);
}

const char *
access_write_file(struct cmd_call *call, struct bytes text)
{
    const struct node_effects *effects =
        node_effects(worker_node(worker_of_call(call)));

    if (effects->write_acl_file == NULL) return "this node has no files";
    return effects->write_acl_file(effects->self, text);
}

bool
access_random(struct cmd_call *call, void *out, size_t size)
{
    const struct node_effects *effects =
        node_effects(worker_node(worker_of_call(call)));

    if (effects->random != NULL) effects->random(effects->self, out, size);
    return effects->random != NULL;
}

const struct service access_service = {
    .id = SERVICE_ACCESS,
    .node_bytes = sizeof(struct access),
    .worker_bytes = sizeof(uint64_t),
    .start = access_begin,
    .tick = access_tick,
};
