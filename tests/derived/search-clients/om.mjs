// Redis OM for Node saves and queries, as om.py does.
import assert from "node:assert/strict";
import { createClient } from "redis";
import { Repository, Schema } from "redis-om";

const redis = await createClient({ url: process.env.REDIS_OM_URL }).connect();
const fields = {
    name: { type: "string" },
    age: { type: "number", sortable: true },
    verified: { type: "boolean" },
    skills: { type: "string[]" },
    story: { type: "text" },
    joined: { type: "date" },
    home: { type: "point" },
};

async function save(people) {
    await people.createIndex();
    for (let n = 0; n < 30; n++) {
        await people.save(`p${n}`, {
            name: `user.${n}@example.com`,
            age: 20 + n,
            verified: n % 2 === 0,
            skills: ["c", n % 3 ? "go" : "lua"],
            story: n < 3 ? "She runs marathons" : "He paints",
            joined: new Date(Date.UTC(2020, 0, 1 + n)),
            home: { longitude: 10 + n, latitude: 50 },
        });
    }
    await people.remove("p29");
}

async function query(people) {
    const ages = async (search) => (await search.sortAscending("age").return.all()).map((p) => p.age);
    await people.createIndex();
    assert.equal(await people.search().return.count(), 29);
    assert.deepEqual(await ages(people.search().where("name").eq("user.7@example.com")), [27]);
    assert.deepEqual(await ages(people.search().where("age").gt(44).and("verified").is.true()), [46, 48]);
    assert.deepEqual(await ages(people.search().where("age").lt(24).and("skills").not.contain("go")), [20, 23]);
    assert.deepEqual(await ages(people.search().where("story").matches("running")), [20, 21, 22]);
    assert.deepEqual(await ages(people.search().where("story").matchesExactly("runs marathons")), [20, 21, 22]);
    assert.deepEqual(await ages(people.search().where("joined").before("2020-01-03").or("age").eq(30)), [20, 21, 30]);
    const near = (circle) => circle.origin(12, 50).radius(100).km;
    assert.deepEqual(await ages(people.search().where("home").inRadius(near)), [21, 22, 23]);
    assert.equal((await people.search().return.max("age")).age, 48);
}

for (const dataStructure of ["JSON", "HASH"]) {
    const people = new Repository(new Schema(`people-${dataStructure}`, fields, { dataStructure }), redis);
    await { save, query }[process.argv[2]](people);
}
await redis.quit();
