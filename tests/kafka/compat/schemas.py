"""Compares the declarations of src/wire/kafka/messages with the schemas in Kafka's client jar."""
import json
import re
import zipfile

from lib.kafka import KAFKA_VERSION, jars
from lib.kafka_wire import APIS, FOREVER, NUMBERS, STRUCTS
from lib.report import expect

EMBEDDED = ("ConsumerProtocolSubscription", "ConsumerProtocolAssignment")


def snake_case(name):
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", name).lower()


def versions(text):
    if text == "none":
        return range(0)
    first, _, last = text.replace("+", f"-{FOREVER}").partition("-")
    return range(int(first), int(last or first) + 1)


def ours(name, version):
    """The fields of one version, as (name, type, is nullable, tag, default, fields)."""
    return [(f.name, "[]" * f.array + ("struct" if f.struct else f.kind.lower()),
             version >= f.nullable_since, f.tag, f.default, f.struct and ours(f.struct, version))
            for f in STRUCTS[name] if f.since <= version <= f.until]


def theirs(schema, fields, version):
    common = {struct["name"]: struct["fields"] for struct in schema.get("commonStructs", [])}
    rows = []
    for f in fields:
        if version not in versions(f["versions"]):
            continue
        if f["type"] == "uint16":  # only the port of a controller, which Quorate never sends
            f["type"] = "int16"
        kind = f["type"].removeprefix("[]")
        inner = f.get("fields") or common.get(kind)
        default = str(f.get("default", 0)).lower() if f["type"].upper() in NUMBERS else "0"
        expect("flexibleVersions" not in f, f"the codec cannot vary the encoding of {f['name']}")
        rows.append((snake_case(f["name"]), f["type"].replace(kind, "struct" if inner else kind),
                     version in versions(f.get("nullableVersions", "none")),
                     f["tag"] if version in versions(f.get("taggedVersions", "none")) else None,
                     int({"true": "1", "false": "0"}.get(default, default), 0),
                     inner and theirs(schema, inner, version)))
    return rows


def check_fields(schema, stable):
    for version in stable:
        got = ours(snake_case(schema["name"]), version)
        wanted = theirs(schema, schema["fields"], version)
        expect(got == wanted, f"{schema['name']} v{version} has\n{got}, not\n{wanted}")


def check():
    with zipfile.ZipFile(jars() / f"kafka-clients-{KAFKA_VERSION}.jar") as jar:
        def load(name):
            text = jar.read(f"common/message/{name}.json").decode()
            return json.loads(re.sub(r"^\s*//.*", "", text, flags=re.MULTILINE))

        expect(len(APIS) > 40, f"apis.def seems to have only {len(APIS)} APIs")
        for name, api in APIS.items():
            request = load(f"{name}Request")
            stable = versions(request["validVersions"])
            stable = stable[:-1] if request.get("latestVersionUnstable") else stable
            wanted = (snake_case(name), request["apiKey"], stable[0], stable[-1],
                      min(versions(request["flexibleVersions"])[:1], default=FOREVER))
            expect(api == wanted, f"{name} is {api}, not {wanted}")
            check_fields(request, stable)
            check_fields(load(f"{name}Response"), stable)
        for schema in map(load, EMBEDDED):
            check_fields(schema, versions(schema["validVersions"]))
