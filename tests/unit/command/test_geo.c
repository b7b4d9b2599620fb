#include "play.h"
#include "storage/types/geohash.h"

#include <math.h>

CASE(geo, positions_and_distances_match_redis)
{
    play_begin();
    play("GEOADD g 13.361389 38.115556 p 15.087269 37.502669 c", ":2");
    play("GEOADD g 1 1 a 200 1 b",
         "-ERR invalid longitude,latitude pair 200.000000,1.000000");
    play("ZSCORE g p", "$16 3479099956230698");
    play("GEOHASH g p a", "*2 $11 sqc8b49rny0 $-1");
    play("GEOPOS g p a",
         "*2 *2 $20 13.36138933897018433 $20 38.11555639549629859 *-1");
    play("GEODIST g p c km", "$8 166.2742");
    play("GEORADIUS g 15 37 200 km WITHDIST COUNT 1", "*1 *2 $1 c $7 56.4413");
    play("GEOSEARCH g FROMMEMBER c BYBOX 400 400 km DESC", "*2 $1 p $1 c");
    play("GEOSEARCHSTORE g g FROMLONLAT 0 0 BYRADIUS 1 m", ":0");
    play("EXISTS g", ":0");
    play_end();
}

CASE(geo, searches_reach_the_edges_of_the_map)
{
    play_begin();
    play("GEOADD g 180 0 e -179.99 0 w 0 85.05112878 n", ":3");
    play("ZADD g -inf low inf high", ":2");
    play("GEORADIUS g -180 0 5 km ASC", "*2 $1 e $1 w");
    play("GEORADIUS g 180 85 1200 km", "*1 $1 n");
    play("GEORADIUS g 0 80 inf m COUNT 1", "*1 $1 n");
    play("GEODIST g low high", "$6 0.0000");
    play_end();
}

static double
around(struct rng *rng, double centre, double reach)
{
    return centre + reach * ((double)rng_below(rng, 2000001) / 1000000 - 1);
}

static bool
is_covered(const struct geo_area *area, double score)
{
    struct score_range ranges[GEOHASH_RANGES_MAX];
    uint32_t count = geohash_cover(area, ranges), times = 0;

    for (uint32_t i = 0; i < count; i++)
        times += score >= ranges[i].from && score < ranges[i].below;
    return times == 1;
}

CASE(geo, the_cells_of_an_area_hold_each_of_its_points_once)
{
    struct rng rng = {1};
    int inside = 0;

    for (int i = 0; i < 100000; i++) {
        double size_m = pow(10, around(&rng, 3.5, 4)), distance_m, score;
        double reach = fmin(size_m / 100000, 180);
        struct geo_area area = {
            {i % 3 ? around(&rng, 0, 180) : 180, around(&rng, 0, 85)},
            i % 2,
            size_m,
            i % 2 ? around(&rng, size_m, size_m) : size_m,
            NULL,
            0};
        struct geo_point point = {
            remainder(around(&rng, area.centre.longitude, 3 * reach), 360),
            around(&rng, area.centre.latitude, reach)};

        if (!geohash_is_valid(point)) continue;
        score = geohash_encode(point);
        if (!geohash_contains(&area, geohash_decode(score), &distance_m))
            continue;
        inside++;
        if (!is_covered(&area, score)) cr_fatal("case %d", i);
    }
    cr_expect(gt(int, inside, 10000));
}
