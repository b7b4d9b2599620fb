#include "node/access.h"

#include "command/acl/denials.h"
#include "command/acl/login.h"
#include "command/acl/users.h"
#include "config/choices.h"
#include "node/feature.h"
#include "node/inside.h"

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
    bool is_awaited = access->is_new && access->comparisons < COMPARISONS_MAX &&
                      access->heard_version >
                          catalog_newest(node->catalog.catalog, CATALOG_USERS);

    users_refresh(&node->shared.users);
    users_set_awaited(&node->shared.users, is_awaited);
    return is_awaited;
}

uint64_t
access_version(struct node *node)
{
    const struct ring *ring = node->ring;

    /* Before a node has joined, the versions of its own users mean nothing. */
    if (feature_level(ring) < FEATURE_LEVEL_COLLECTIONS ||
        (ring->is_first_run && !atomic_load(&ring->is_active) &&
         atomic_load(&node->shared.is_loading)))
        return 0;
    return catalog_newest(node->catalog.catalog, CATALOG_USERS);
}

void
access_hear(struct node *node, uint64_t version)
{
    struct access *access = &node->access;

    lock_take(&access->lock);
    access->heard_version = max_u64(access->heard_version, version);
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
    (void)update(node);
    lock_drop(&node->access.lock);
}

void
access_tick(struct worker *worker)
{
    struct node *node = worker->node;
    struct access *access = &node->access;

    access_review(worker);
    if (worker->index != 0 || node->ring == NULL ||
        atomic_load(&node->shared.is_loading))
        return;
    lock_take(&access->lock);
    if (access->is_new &&
        (!update(node) || atomic_load(&node->ring->replica->is_alone))) {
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
