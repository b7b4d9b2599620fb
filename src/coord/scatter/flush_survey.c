#include "coord/scatter/flush_survey.h"

#include "cluster/replication/host/forks/handoff.h"
#include "coord/coord_link.h"
#include "coord/execute.h"
#include "coord/one_set/waiting.h"

struct parts *
flush_survey_parts(const struct coord *coord)
{
    const struct ring_map *map = ring_view_map(coord->view);
    const struct bytes name = BYTES_LIT("kula.delivered");
    struct parts *parts = parts_new(JOIN_TRANSACTION, 2);

    for (uint32_t node = 1; node < RING_NUMBERS; node++) {
        if (!ring_map_has_member(map, node)) continue;
        if (!coord_link_is_usable(coord, node)) {
            parts_free(parts);
            return NULL;
        }
        parts_add_command(parts, node, 0, &name, 1);
    }
    return parts;
}

bool
flush_survey_is_clear(const struct parts *parts)
{
    for (uint32_t i = 0; i < parts->count; i++) {
        if (!bytes_equal(buf_bytes(&parts->part[i].reply), BYTES_LIT(":1\r\n")))
            return false;
    }
    return true;
}

struct outcome
flush_survey_serve(struct coord *coord, struct routing *routing,
                   struct cmd_call *call)
{
    size_t start = call->reply->out.used;

    waiting_lock(coord);
    reply_int(call->reply, sets_handoff_is_done(coord->ordered.sets));
    sets_leave(coord->ordered.sets);
    return execute_finish(coord, routing, call, start);
}
