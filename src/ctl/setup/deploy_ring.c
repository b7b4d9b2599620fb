#include "ctl/setup/deploy_ring.h"

#include "base/memory.h"
#include "ctl/setup/remote.h"
#include "redis/command/server/save_rules.h"

#include <stdio.h>

enum { WITNESSES = 2, MEMBERS_TO_SPARE_ONE = 3 };

static struct deploy_host *
inspect(struct deploy_ring *ring, const char *destination)
{
    struct deploy_host *host;

    for (uint32_t i = 0; i < ring->host_count; i++) {
        if (strcmp(ring->hosts[i]->destination, destination) == 0)
            return ring->hosts[i];
    }
    host = mem_must_zero(sizeof(*host));
    ring->hosts = (struct deploy_host **)mem_must_array(
        (void *)ring->hosts, ring->host_count + 1, sizeof(void *));
    ring->hosts[ring->host_count++] = host;
    (void)snprintf(host->destination, sizeof(host->destination), "%s",
                   destination);
    if (!remote_is_destination(host->destination)) {
        buf_must_printf(&host->error, "this is no address for ssh");
        return host;
    }
    deploy_host_inspect(host);
    if (host->error.used == 0 &&
        !ring_copy_is_related(&ring->file, &host->installed))
        buf_must_printf(&host->error,
                        "its ring file has another CA. Either it is in another "
                        "ring, or a file is older than the last rekey. If the "
                        "host's is, run 'kula-ctl join --force' there");
    return host;
}

static bool
has_health(const json_t *row, const char *health)
{
    return strcmp(deploy_host_field(row, "health"), health) == 0;
}

static const json_t *
find_row(const json_t *rows, const char *id)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);

        if (strcmp(deploy_host_field(row, "id"), id) == 0) return row;
    }
    return NULL;
}

static bool
has_view(const struct deploy_host *host)
{
    return host->error.used == 0 && deploy_host_self(host) != NULL;
}

/* A node that has not found its ring yet lists only itself. */
static bool
is_witness(const struct deploy_host *host)
{
    size_t members = 0, up = 0;

    for (size_t i = 0; i < json_array_size(host->nodes); i++) {
        members += !has_health(json_array_get(host->nodes, i), "removed");
        up += has_health(json_array_get(host->nodes, i), "up");
    }
    return has_view(host) && 2 * up > members &&
           strcmp(deploy_host_field(deploy_host_self(host), "phase"),
                  "fresh") != 0;
}

static void
add_member(struct deploy_ring *ring, const json_t *row)
{
    struct deploy_member member = {
        .number = json_integer_value(json_object_get(row, "number"))};
    struct buf host = {0};

    (void)snprintf(member.id, sizeof(member.id), "%s",
                   deploy_host_field(row, "id"));
    for (uint32_t i = 0; i < ring->member_count; i++) {
        if (strcmp(ring->members[i].id, member.id) == 0) return;
    }
    remote_put_text(bytes_str(deploy_host_field(row, "host")), &host);
    buf_must_add(&host, "", 1);
    (void)snprintf(member.host, sizeof(member.host), "%s", host.data);
    buf_deinit(&host);
    ring->members =
        mem_must_array(ring->members, ring->member_count + 1, sizeof(member));
    ring->members[ring->member_count++] = member;
}

static void
add_members(struct deploy_ring *ring, const struct deploy_host *host)
{
    for (size_t i = 0; i < json_array_size(host->nodes); i++) {
        const json_t *row = json_array_get(host->nodes, i);

        if (!has_health(row, "removed")) add_member(ring, row);
    }
}

struct witnesses {
    const struct deploy_host *hosts[WITNESSES];
    uint32_t count;
};

static void
ask(struct deploy_ring *ring, const char *destination, struct witnesses *found)
{
    const struct deploy_host *host;

    if (found->count == WITNESSES) return;
    host = inspect(ring, destination);
    if (!is_witness(host) || (found->count > 0 && found->hosts[0] == host))
        return;
    found->hosts[found->count++] = host;
    add_members(ring, host);
}

/* The witnesses must also agree on its address. */
static bool
is_live(const struct deploy_member *member, const struct witnesses *found)
{
    for (uint32_t i = 0; i < found->count; i++) {
        const json_t *row = find_row(found->hosts[i]->nodes, member->id);

        if (!has_health(row, "up") ||
            strcmp(deploy_host_field(row, "host"), member->host) != 0)
            return false;
    }
    return found->count > 0;
}

void
deploy_ring_survey(struct deploy_ring *ring, const char **named,
                   uint32_t named_count)
{
    struct witnesses found = {0};

    for (uint32_t i = 0; i < named_count; i++) {
        inspect(ring, named[i])->is_target = true;
        ask(ring, named[i], &found);
    }
    if (named_count == 0 || found.count == 0) {
        for (uint32_t i = 0; i < ring->file.seed_count; i++)
            ask(ring, ring->file.seeds[i], &found);
    }
    /* The other seeds may have left. */
    for (uint32_t i = 0; named_count == 0 && i < ring->member_count; i++) {
        if (is_live(&ring->members[i], &found))
            ask(ring, ring->members[i].host, &found);
    }
    for (uint32_t i = 0; found.count == 0 && i < ring->host_count; i++) {
        if (has_view(ring->hosts[i])) add_members(ring, ring->hosts[i]);
    }
    for (uint32_t i = 0; i < ring->member_count; i++) {
        struct deploy_member *member = &ring->members[i];

        member->is_live = is_live(member, &found);
        if (member->is_live && named_count == 0)
            inspect(ring, member->host)->is_target = true;
    }
}

/* A member that was not named may have the file from an earlier run. */
static void
confirm_by_status(struct deploy_ring *ring, const struct deploy_host *host)
{
    json_t *status = deploy_host_ask(host, "status");
    const json_t *rows = json_object_get(status, "nodes");

    for (uint32_t i = 0; i < ring->member_count; i++) {
        const json_t *row = find_row(rows, ring->members[i].id);

        ring->members[i].has_loaded |=
            strcmp(deploy_host_field(row, "ring_file"),
                   ring->file.file->digest) == 0;
    }
    json_decref(status);
}

void
deploy_ring_confirm(struct deploy_ring *ring)
{
    const struct deploy_host *informant = NULL;
    bool is_in_doubt = false;

    for (uint32_t i = 0; i < ring->host_count; i++) {
        const struct deploy_host *host = ring->hosts[i];
        const char *id = deploy_host_field(deploy_host_self(host), "id");

        if (host->has_loaded || (informant == NULL && is_witness(host)))
            informant = host;
        if (!host->has_loaded) continue;
        /* A node may have joined meanwhile. */
        if (is_witness(host)) add_members(ring, host);
        for (uint32_t j = 0; j < ring->member_count; j++)
            ring->members[j].has_loaded |= strcmp(ring->members[j].id, id) == 0;
    }
    for (uint32_t i = 0; i < ring->member_count; i++)
        is_in_doubt |= ring->members[i].is_live && !ring->members[i].has_loaded;
    if (is_in_doubt && informant != NULL) confirm_by_status(ring, informant);
}

static bool
is_safe_to_stop(const struct deploy_host *host)
{
    json_t *verdict = deploy_host_ask(host, "safe-to-stop --force");
    bool is_safe = !json_is_false(json_object_get(verdict, "safe"));

    json_decref(verdict);
    return is_safe;
}

static bool
asks_for_log(const struct settings *settings)
{
    return settings_int(settings, SETTING_APPENDONLY) != 0 ||
           save_rules_imply_log(settings);
}

static bool
keeps_log(const struct deploy_ring *ring, const struct deploy_host *host)
{
    json_t *disks = deploy_host_ask(host, "disk");
    const json_t *rows = json_object_get(disks, "nodes");
    bool has_log = json_array_size(rows) > 0;

    for (size_t i = 0; i < json_array_size(rows); i++)
        has_log &=
            json_is_true(json_object_get(json_array_get(rows, i), "log"));
    json_decref(disks);
    /* The restart would also put the new file into effect. */
    return has_log && (asks_for_log(ring->file.settings) ||
                       !asks_for_log(host->installed.settings));
}

enum deploy_restart
deploy_ring_judge_restart(const struct deploy_ring *ring)
{
    if (ring->member_count >= MEMBERS_TO_SPARE_ONE) return DEPLOY_IN_TURN;
    /* The others' verdict means nothing while a member is down. */
    for (uint32_t i = 0; i < ring->member_count; i++) {
        if (!ring->members[i].is_live) return DEPLOY_IN_TURN;
    }
    for (uint32_t i = 0; i < ring->host_count; i++) {
        const struct deploy_host *host = ring->hosts[i];

        /* With a W of 1, even two nodes can spare one. */
        if (host->is_target && has_view(host) && !is_safe_to_stop(host))
            return keeps_log(ring, host) ? DEPLOY_WITH_OUTAGE
                                         : DEPLOY_WITH_LOSS;
    }
    return DEPLOY_IN_TURN;
}

void
deploy_ring_deinit(struct deploy_ring *ring)
{
    for (uint32_t i = 0; i < ring->host_count; i++) {
        deploy_host_deinit(ring->hosts[i]);
        mem_free(ring->hosts[i]);
    }
    mem_free((void *)ring->hosts);
    mem_free(ring->members);
    ring_copy_deinit(&ring->file);
}
