using System;
using System.Collections.Generic;
using System.Text.Json.Nodes;

namespace CoreEngine.Tests.Rows;

// The releases that cannot read what the first has stored.
internal static partial class Shop
{
    [Replicated]
    internal sealed partial class TableRenamed
    {
        private readonly Table<string, Row> _customers = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class TableAsField
    {
        private readonly string _accounts = "";
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count += _accounts.Length;
    }

    [Replicated]
    internal sealed partial class FieldAsTable
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private readonly Table<int, int> _count = [];

        [Command]
        public void Touch() => _count.Clear();
    }

    [Replicated]
    internal sealed partial class MemberRenamed
    {
        private readonly Table<string, EuroRow> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class MemberNarrowed
    {
        private readonly Table<string, NarrowRow> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class MemberRequired
    {
        private readonly Table<string, DemandingRow> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class ValueRemoved
    {
        private readonly Table<string, BasicRow> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class KeyRetyped
    {
        private readonly Table<Guid, Row> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class KeyIgnoresCase
    {
        private readonly Table<string, Row> _accounts = new(StringComparer.OrdinalIgnoreCase);
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class KeySwapped
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(int Till, int Day, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class KeyNarrowed
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(byte Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class KeyRenumbered
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(int Day, int Till, ReorderedTier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class KeyValueRemoved
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(int Day, int Till, ShortTier Tier), long> _sales = [];
        private long _count;

        [Command]
        public void Touch() => _count++;
    }

    [Replicated]
    internal sealed partial class TableInWholeMigration
    {
        private readonly Table<string, Row> _accounts = [];
        private readonly Table<(int Day, int Till, Tier Tier), long> _sales = [];
        private long _count;

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [CountAccounts];

        private static JsonObject CountAccounts(JsonNode? old) =>
            new() { ["Count"] = old!["Accounts"]!.AsObject().Count };

        [Command]
        public void Touch() => _count++;
    }
}
