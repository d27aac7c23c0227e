"""Each field of the catalogue is restored, or is left out for a reason. operations/drill compares
the restored fields, so a new field needs a place here and a value in drill/administration.py."""

import re
from pathlib import Path

import pytest
from lib.cluster import ROOT

FIELDS = {
    "core_cluster": {
        "restored": "settings topic_defaults",
        "identifies the cluster": "uuid version epoch next_node next_keyspace next_part "
        "next_topic_part next_id",
    },
    "core_keyspace": {
        "restored": "name settings texts accepted_risk key topic_id topic_config number lineage",
        "new with each creation": "id changed topic_since created_us name_key first_term",
        "set by drops and restores": "hidden hidden_us public_name restore_state",
        "derived": "parts part_count part_cap by_name by_topic_id",
    },
    "core_user": {"restored": "id is_role name rules", "new with each creation": "made changed"},
}


@pytest.mark.parametrize("name", FIELDS)
def test_each_field_of_the_catalogue_has_a_decision(name):
    header = Path(ROOT, "src/model/core/core.h").read_text(encoding="utf-8")
    body = re.search(rf"(?ms)^struct {name} {{(.*?)^}};", header)[1]
    fields = re.findall(r"(\w+)[,;]", re.sub(r"(?s)/\*.*?\*/|\[.*?]", "", body))
    assert sorted(fields) == sorted(" ".join(FIELDS[name].values()).split())
