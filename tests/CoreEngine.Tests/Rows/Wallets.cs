using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Tests.Rows;

/// <summary>Two releases of one class. The second removes the cards from mutable rows, immutable rows and a field.
/// </summary>
internal static partial class Wallets
{
    /// <summary>How often a replica's stored rows have a text.</summary>
    internal static int CountStored(Group group, string text)
    {
        var rows = new ByteBuffer();
        _ = group.As<WithoutCards>().Machine.RowState!.Capture().Export(rows, int.MaxValue).Last();
        return rows.Written.Count(Encoding.UTF8.GetBytes(text));
    }

    internal sealed record Holder(int Migrations, string Card);

    internal sealed record Former(int Migrations);

    internal sealed class Member
    {
        public int Migrations { get; set; }
    }

    [Replicated]
    internal sealed partial class WithCards
    {
        private readonly Table<int, Holder> _members = [];
        private readonly Table<string, Holder> _former = new(StringComparer.OrdinalIgnoreCase);
        private string _lastCard = "";

        [Command]
        public void Fill(int count, string card)
        {
            for (int at = 0; at < count; at++)
            {
                (_members[at], _former[$"Name{at}"], _lastCard) = (new(0, card), new(0, card), card);
            }
        }

        [Query]
        public string CardOf(int id) => _members.TryGetValue(id, out Holder? holder) ? holder.Card : _lastCard;
    }

    [Replicated]
    internal sealed partial class WithoutCards([NotStored] Func<bool>? fails = null)
    {
        private readonly Table<int, Member> _members = [];
        private readonly Table<string, Former> _former = new(StringComparer.OrdinalIgnoreCase);

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
            [MigrateEach("Members", RemoveCard), MigrateEach("Former", RemoveCard), ClearFields];

        private static JsonObject ClearFields(JsonNode? fields) => [];

        [Command]
        public int Look(int id) => _members[id].Migrations;

        [Command]
        public void Assign(int id) => _members[id] = _members[id];

        [Query]
        public int CountMigratedOnce() => _members.Values.Count(static it => it.Migrations == 1)
            + _former.Count(static it => it.Value.Migrations == 1 && it.Key.StartsWith('N'));

        private JsonObject RemoveCard(JsonNode? row) => fails?.Invoke() == true
            ? throw new FormatException("The card is unknown.")
            : new() { ["Migrations"] = ((int?)row!["Migrations"] ?? 0) + 1 };
    }
}
