/* See consumer_flows.h. */
#include "model/core/consumer_flows.h"

#include "base/options.h"

struct consumer_place consumer_place_parse(str value)
{
    if (str_take_prefix(&value, STR("topic:")))
        return (struct consumer_place){value, STR(""), true};
    str name = str_cut(&value, '/');

    return (struct consumer_place){name, value.at ? value : STR(""), false};
}

str consumer_options_of(str text)
{
    const size_t head = 3 * sizeof(u8) + sizeof(u64) + 4 * sizeof(u32);

    return text.len < head ? STR("") : str_from(text.at + head, text.len - head);
}

struct consumer_flows consumer_flows_of(str text)
{
    struct consumer_flows flows = {0};
    str value;

    for (struct reader r = reader_of(consumer_options_of(text)); options_next(&r, &value);) {
        str name = str_cut(&value, '=');
        if (!value.at) continue;
        struct consumer_place place = consumer_place_parse(value);
        if (str_is_word(name, "from") && !place.is_topic) flows.source = place.name;
        if (str_is_word(name, "join")) flows.joined = str_cut(&value, '/');
        if (str_is_word(name, "from") && place.is_topic) flows.source_topic = place.name;
        if (str_is_word(name, "call")) flows.url = value;
        flows.publishes |= str_is_word(name, "publish") || str_is_word(name, "call");
        if (str_is_word(name, "publish") || (str_is_word(name, "emit") && place.is_topic)) {
            flows.writes_topic = true;
            flows.topic = place.name;
        }
    }
    return flows;
}
