"""Redis OM for Python saves and queries. `save` creates the indexes and the models; `query` only
reads. The library takes its server from REDIS_OM_URL."""
import datetime
import sys

from redis_om import EmbeddedJsonModel, Field, HashModel, JsonModel, Migrator


class Address(EmbeddedJsonModel, index=True):
    city: str = Field(index=True)


class Customer(JsonModel, index=True):
    name: str = Field(index=True, sortable=True)
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    joined: datetime.date = Field(index=True)
    skills: list[str] = Field(index=True)
    story: str = Field(index=True, full_text_search=True)
    address: Address


class Product(HashModel, index=True):
    title: str = Field(index=True)
    price: float = Field(index=True, sortable=True)


def save():
    Migrator().run()
    for n in range(30):
        Customer(name=f"Name {n:02}", email=f"user.{n}@example.com", age=20 + n,
                 joined=datetime.date(2020, 1, 1 + n), skills=["c", "go" if n % 2 else "lua"],
                 story="She runs marathons" if n < 3 else "He paints",
                 address=Address(city="São Paulo" if n % 3 else "Oslo")).save()
        Product(title=f"item-{n}", price=n / 2).save()
    Customer.find(Customer.age == 49).first().update(age=99)
    Product.find(Product.price >= 10).delete()


def ages(query):
    return [customer.age for customer in query.sort_by("age").all()]


def query():
    assert ages(Customer.find(Customer.email == "user.7@example.com")) == [27]
    assert ages(Customer.find((Customer.age > 46) & ~(Customer.age == 48))) == [47, 99]
    assert ages(Customer.find((Customer.age < 21) | (Customer.name == "Name 05"))) == [20, 25]
    assert ages(Customer.find(Customer.story % "running")) == [20, 21, 22]
    assert ages(Customer.find(Customer.joined < datetime.date(2020, 1, 3))) == [20, 21]
    assert ages(Customer.find(Customer.name.startswith("Name 2"), Customer.age < 42)) == [40, 41]
    assert Customer.find(Customer.address.city == "São Paulo").count() == 20
    assert Customer.find(Customer.skills << ["go"]).count() == 15
    assert [p.price for p in Product.find().sort_by("-price").page(1, 2)] == [9, 8.5]
    assert Product.find(Product.title == "item-3").first().price == 1.5


{"save": save, "query": query}[sys.argv[1]]()
