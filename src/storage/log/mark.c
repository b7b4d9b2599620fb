#include "storage/log/mark.h"

void
log_mark_write(const struct log_mark *mark, char out[LOG_MARK_BYTES])
{
    bytes_put_little(out, mark->boot, 8);
    bytes_put_little(out + 8, mark->synced, 8);
    bytes_put_little(out + 16, mark->base, 8);
    out[24] = (char)mark->loss;
}

bool
log_mark_read(struct bytes payload, struct log_mark *mark)
{
    if (payload.size != LOG_MARK_BYTES ||
        (uint8_t)payload.data[24] > LOG_LOSS_DAMAGE)
        return false;
    mark->boot = bytes_little(payload.data, 8);
    mark->synced = bytes_little(payload.data + 8, 8);
    mark->base = bytes_little(payload.data + 16, 8);
    mark->loss = (enum log_loss)payload.data[24];
    return true;
}
