using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text.Json.Nodes;

namespace CoreEngine.Tests.Rows;

/// <summary>Releases of one class. Each differs from <see cref="First"/> as its name says.</summary>
[SuppressMessage("Performance", "CA1823", Justification = "a release must declare the tables that have rows")]
internal static partial class Shop
{
    internal enum Tier
    {
        Basic,
        Gold,
        Unused,
    }

    internal enum ReorderedTier
    {
        Trial,
        Basic,
        [StoredAs("Gold")]
        Premium,
    }

    internal enum ShortTier
    {
        Basic,
    }

    internal enum LongTier
    {
        Basic,
        Gold,
        Trial,
    }

    internal sealed record Row(long Cents, Tier Tier, string? Note = null);

    internal sealed record RenamedRow([StoredAs("Cents")] decimal Amount, ReorderedTier Tier, int Limit = 7);

    internal sealed record ActiveRow(long Cents, Tier Tier, string? Note = null, DateTime? LastActivity = null);

    internal sealed record EuroRow(decimal Euros, Tier Tier);

    internal sealed record NarrowRow(byte Cents, Tier Tier);

    internal sealed record DemandingRow(long Cents, Tier Tier, string Owner);

    internal sealed record BasicRow(long Cents, ShortTier Tier);

    [Replicated]
    internal sealed partial class First
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Put(string id, long cents)
        {
            _accounts[id] = new(cents, Tier.Gold);
            _sales[(1000, 2, Tier.Gold)] = ++_count;
        }

        [Command]
        public void Fill(int count)
        {
            for (int at = 0; at < count; at++)
            {
                _accounts[$"{at}"] = new(1, Tier.Gold);
            }
        }

        [Query]
        public long Total() => _accounts.Values.Sum(static it => it.Cents);
    }

    [Replicated]
    internal sealed partial class Renamed
    {
        [StoredAs("Accounts")]
        private readonly Table<string, RenamedRow> _customers = [];
        private readonly Table<(long Date, byte Till, LongTier Tier), decimal> _sales = [];
        private readonly Table<Guid, string> _notes = [];
        private readonly int _added = 3;
        private decimal _count;

        [Command]
        public void Put(string id, long cents)
        {
            _customers[id] = new(cents, ReorderedTier.Premium);
            _sales[(1000, 2, LongTier.Gold)] = ++_count;
            _ = id == "noted" && _notes.TryAdd(Guid.NewGuid(), id);
        }

        [Query]
        public string Describe() => $"{_customers.Values.First()} {_sales.Keys.First()} {_notes.Count} {_added}";
    }

    [Replicated]
    internal sealed partial class Active
    {
        private readonly Table<string, ActiveRow> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Put(string id, long cents)
        {
            _accounts[id] = new(cents, Tier.Gold, LastActivity: DateTime.UnixEpoch);
            _sales[(1000, 2, Tier.Gold)] = ++_count;
        }

        [Query]
        public long Total() => _accounts.Values.Sum(static it => it.Cents);

        [Query]
        public bool IsActive(string id) => _accounts[id].LastActivity is not null;
    }

    [Replicated]
    internal sealed partial class Seeded
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private readonly Table<string, int> _rates = new() { ["standard"] = 19 };
        private long _count;

        [Command]
        public void Put(string id, long cents) => (_accounts[id], _count) = (new(cents, Tier.Gold), _count + 1);

        [Query]
        public int Rate() => _rates["standard"];
    }

    [Replicated]
    internal sealed partial class Migrated([NotStored] Func<bool>? fails = null)
    {
        private readonly Table<string, EuroRow> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _puts;

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
            [MigrateEach("Accounts", ToEuros), RenameCount, MigrateEach("Dropped?", Fail)];

        private static JsonObject RenameCount(JsonNode? old) => new() { ["Puts"] = old!["Count"]!.DeepClone() };

        private static JsonNode Fail(JsonNode? row) => throw new InvalidOperationException();

        [Command]
        public void Put(string id, long cents) => (_accounts[id], _puts) = (new(cents / 100m, Tier.Gold), _puts + 1);

        [Command]
        public bool Has(string id)
        {
            try
            {
                return _accounts[id].Euros > 0;
            }
            catch (System.IO.InvalidDataException)
            {
                return false;
            }
        }

        [Query]
        public (decimal Euros, long Puts) Total() => (_accounts.Values.Sum(static it => it.Euros), _puts);

        private JsonObject ToEuros(JsonNode? row) => fails?.Invoke() == true
            ? throw new FormatException("The rate is unknown.")
            : new() { ["Euros"] = (long)row!["Cents"]! / 100m, ["Tier"] = row["Tier"]!.DeepClone() };
    }

    [Replicated]
    internal sealed partial class Rekeying([NotStored] bool fails = false)
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<int, Row> _numbered = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        protected override int ApplicationVersion => 1;

        [Command]
        public void Put(string id, long cents) => (_accounts[id], _count) = (new(cents, Tier.Gold), _count + 1);

        [Query]
        public (int Version, int Old, int New) Counts() => (ActiveApplicationVersion, _accounts.Count, _numbered.Count);

        protected override void OnVersionRaised(int previousVersion, CommandContext context)
        {
            foreach (Row row in _accounts.Values)
            {
                _numbered[_numbered.Count] = row;
            }

            _accounts.Clear();
            _count = fails ? throw new FormatException("The last ID is no number.") : 0;
        }
    }

    [Replicated]
    internal sealed partial class Rekeyed
    {
        private readonly Table<int, Row> _numbered = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private readonly Table<string, int> _rates = [];
        private long _count;

        protected override int ApplicationVersion => 1;

        [Command]
        public long Sum() => _count = _rates["sum"] = (int)_numbered.Values.Sum(static it => it.Cents);
    }

    /// <summary>Each number of migrations gives the rows another shape.</summary>
    [Replicated]
    internal sealed partial class Numbered([NotStored] int migrations, [NotStored] string table = "Accounts")
    {
        private readonly Table<int, int> _accounts = [];

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
            new[] { Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up, Up }[..migrations];

        private Func<JsonNode?, JsonNode?> Up => MigrateEach(table, static row => (int)row! + 1);

        [Command]
        public void Put(int id) => _accounts[id] = migrations;

        [Query]
        public int[] Rows() => [.. _accounts.Values];
    }
}
