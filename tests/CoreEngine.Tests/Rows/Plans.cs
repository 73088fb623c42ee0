using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;

namespace CoreEngine.Tests.Rows;

/// <summary>Releases of one class, which add members to its rows and then change their defaults.</summary>
internal static partial class Plans
{
    internal sealed record Seat(int Number);

    internal sealed record Plan(string Name, List<Seat> Seats);

    internal sealed record FreeSeat(int Number, bool IsFree = true);

    internal sealed record SmallPlan(string Name, List<FreeSeat> Seats, int Limit = 7, string? Note = null);

    internal sealed record PaidSeat(int Number, bool IsFree = false);

    internal sealed record LargePlan(string Name, List<PaidSeat> Seats, int Limit = 10, int Days = 30);

    internal sealed record LongPlan(string Name, List<PaidSeat> Seats, int Max = 1, int Days = 365);

    internal sealed record NotedPlan(string Name, List<FreeSeat> Seats, int Limit = 7, string Note = "");

    internal sealed record Dog(string Name);

    internal record Animal(string Name);

    internal static class Later
    {
        internal sealed record Dog(string Name) : Animal(Name);
    }

    [Replicated]
    internal sealed partial class First
    {
        private readonly Table<string, Plan> _plans = [];

        [Command]
        public void Add(string name) => _plans.Add(name, new(name, [new(1)]));
    }

    [Replicated]
    internal sealed partial class Small
    {
        private readonly Table<string, SmallPlan> _plans = [];

        [Query]
        public string Show() =>
            string.Join("; ", _plans.Values.Select(static it => $"{it.Limit} {it.Seats[0].IsFree}"));
    }

    [Replicated]
    internal sealed partial class Large
    {
        private readonly Table<string, LargePlan> _plans = [];

        [Command]
        public void Add(string name) => _plans.Add(name, new(name, [new(1)]));

        [Query]
        public string Show() =>
            string.Join("; ", _plans.Values.Select(static it => $"{it.Limit} {it.Seats[0].IsFree} {it.Days}"));
    }

    [Replicated]
    internal sealed partial class Migrated
    {
        private readonly Table<string, LongPlan> _plans = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [MigrateEach("Plans", Rename)];

        [Query]
        public string Show() => string.Join("; ", _plans.Values.Select(static it => $"{it.Max} {it.Days}"));

        private static JsonNode Rename(JsonNode? plan)
        {
            // A replay checks a row before it reaches the entry that records the default.
            plan!["Max"] = (int?)plan["Limit"] ?? -1;
            _ = plan.AsObject().Remove("Limit");
            return plan;
        }
    }

    [Replicated]
    internal sealed partial class Noted
    {
        private readonly Table<string, NotedPlan> _plans = [];

        [Query]
        public int Count() => _plans.Count;
    }

    [Replicated]
    internal sealed partial class Doubled
    {
        private readonly Table<int, int> _numbers = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [MigrateEach("Numbers", Twice)];

        private static JsonNode Twice(JsonNode? number) => (int)number! * 2;

        [Command]
        public void Add(int number) => _numbers.Add(number, number);
    }

    [Replicated]
    internal sealed partial class Inserted
    {
        private static readonly Func<JsonNode?, JsonNode?>[] All =
            [MigrateEach("Numbers", EditedAndAppended.Next), MigrateEach("Numbers", EditedAndAppended.Twice)];

        private readonly Table<int, int> _numbers = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => All;

        [Query]
        public int Sum() => _numbers.Values.Sum();
    }

    [Replicated]
    internal sealed partial class Reconsidered
    {
        private readonly Table<int, int> _numbers = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
            [MigrateEach("Numbers", EditedAndAppended.Twice), MigrateEach("Numbers", EditedAndAppended.Twice)];

        [Query]
        public int Sum() => _numbers.Values.Sum();
    }

    [Replicated]
    internal sealed partial class EditedAndAppended
    {
        private readonly Table<int, int> _numbers = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
            [MigrateEach("Numbers?", Twice), MigrateEach("Numbers", Next)];

        internal static JsonNode Twice(JsonNode? row) => 2 * (int)row!;

        internal static JsonNode Next(JsonNode? row) => (int)row! + 1;

        [Query]
        public int Sum() => _numbers.Values.Sum();
    }

    [Replicated]
    internal sealed partial class Dogs
    {
        private readonly Table<string, Dog> _pets = [];

        [Command]
        public void Add(string name) => _pets.Add(name, new(name));
    }

    [Replicated]
    internal sealed partial class Animals
    {
        private readonly Table<string, Animal> _pets = [];

        [Query]
        public int CountDogs() => _pets.Values.OfType<Later.Dog>().Count();
    }
}
