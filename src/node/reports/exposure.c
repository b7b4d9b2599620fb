#include "node/reports/exposure.h"

#include "cluster/diagnosis/finding.h"
#include "node/services/service/api.h"

static bool
is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0 ||
           strcmp(host, "localhost") == 0;
}

static bool
has_remote_member(struct ring *ring)
{
    const struct members *members = ring_members(ring);
    struct member_view self, view;
    bool is_found = false;

    lock_take(ring_lock(ring));
    if (members_find(members, &ring_link(ring)->self, &self)) {
        for (uint32_t i = 0; members_at(members, i, &view); i++)
            is_found |= view.health != MEMBER_REMOVED &&
                        !is_loopback(view.facts->host) &&
                        strcmp(view.facts->host, self.facts->host) != 0;
    }
    lock_drop(ring_lock(ring));
    return is_found;
}

void
exposure_check(struct worker *worker, const struct diagnosis_sink *sink)
{
    const struct cmd_shared *shared = worker_shared(worker);

    if (settings_int(shared->settings, SETTING_TLS_PORT) != 0 &&
        atomic_load(&shared->facts.plain_links) > 0 &&
        worker_ring(worker) != NULL && has_remote_member(worker_ring(worker)))
        finding_report(
            sink, FINDING_BUS_UNENCRYPTED, "",
            "Clients use TLS, but data crosses the network between "
            "the nodes unencrypted. To encrypt it, see tls-cluster in "
            "reference/security.md.");
}
