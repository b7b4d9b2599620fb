/*
 * The elements of a stream are a stored format.
 */
#include "play.h"

#include "store/collection_view.h"
#include "types/stream.h"
#include "unit/bus/golden.h"

static bool
put_element(void *out, const struct element *element)
{
    wire_put_bytes(out, element->name);
    wire_put_bytes(out, element->value);
    return true;
}

CASE(stream_format, elements_match_the_golden_file)
{
    struct collection_view view;
    const struct collection *elements;
    struct buf out = {0};
    struct store *store;
    struct store_key key;

    play_begin();
    play("XADD s 5-1 f gone", "$3 5-1");
    play("XADD s 5-3 f 300", "$3 5-3");
    play("XADD s 6-0 f -2", "$3 6-0");
    play("XADD s 300-7 a x b \"\"", "$5 300-7");
    play("XTRIM s MAXLEN 3", ":1");
    play("XDEL s 6-0", ":1");
    play("XGROUP CREATE s g 0", "+OK");
    (void)play_run("XREADGROUP GROUP g c COUNT 1 STREAMS s >", NULL);
    store = play_env()->shared->store;
    key = store_key(store, 0, BYTES_LIT("s"));
    store_lock(store, key.slot);
    elements = collection_view_open(
        &view, store, store_get(store, &key, STORE_TOUCH, PLAY_START_MS));
    collection_walk(elements, 0, collection_count(elements), false, put_element,
                    &out);
    collection_view_close(&view);
    store_unlock(store, key.slot);
    cr_expect(golden_is("stream-elements", buf_bytes(&out)));
    buf_deinit(&out);
    play_end();
}
