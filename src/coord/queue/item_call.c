#include "coord/queue/item_call.h"

bool
item_call_make(struct coord *coord, const struct queue_item *item,
               struct cmd_call *call)
{
    const struct batch_kind *kind = &item->kind;

    if (!op_decode_args(coord, buf_bytes(&item->data), item->arg_count))
        return false;
    coord_set_proxy(coord, kind->proto, kind->db, kind->flags, kind->own);
    *call = (struct cmd_call){.env = coord->env,
                              .client = &coord->proxy,
                              .spec = item->spec,
                              .args = coord->args,
                              .arg_count = item->arg_count,
                              .reply = &coord->reply,
                              .store = coord->store,
                              .wall_ms = coord_wall(coord)};
    return true;
}
