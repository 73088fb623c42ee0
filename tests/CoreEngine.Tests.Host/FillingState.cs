using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Crypto;
using CoreEngine.Model;

namespace CoreEngine.Tests.Host;

/// <summary><c>Host typed DIRECTORY raft|hotstuff ADDRESS TEXT</c> fills a typed state until the budget refuses, saves
/// it, and opens it with a migration of every record. It prints how many it wrote and migrated.</summary>
internal static partial class FillingState
{
    internal static async Task RunAsync(string directory, bool isByzantine, string address, string text)
    {
        var options = new EngineOptions
        {
            Replica = 1,
            Directory = directory,
            Listen = IPEndPoint.Parse(address),
            ProposalTimeout = TimeSpan.FromMinutes(1),
            SegmentBytes = 1024 * 1024,
            Log = Console.Error.WriteLine,
        };
        GroupOptions protocol = isByzantine
            ? GroupOptions.HotStuff(Ed25519Keys.Generate(1).Single(), new() { AllowUnauthenticatedPeers = true })
            : GroupOptions.Raft();
        int written = await FillAsync(options, protocol, new Shop(migrates: false, sorts: isByzantine), text);
        await using Engine engine = await Engine.OpenAsync(options);
        var migrating = new Shop(migrates: true, sorts: isByzantine);
        IGroup<Shop> shop = (await engine.OpenGroupAsync("shop", migrating, protocol)).As<Shop>();
        var read = await shop.QueryAsync(static it => it.State.Values.Count(static order => order.Count == 2));
        Console.WriteLine($"{written} {read.Value}");
    }

    private static async Task<int> FillAsync(EngineOptions options, GroupOptions protocol, Shop machine, string text)
    {
        await using Engine engine = await Engine.OpenAsync(options);
        Group group = await engine.OpenGroupAsync("shop", machine, protocol);
        Order[] orders = [.. Enumerable.Repeat(new Order(text, 1), 30_000 / text.Length)];
        int count = 0;
        do
        {
            while (await group.As<Shop>().AddAsync(orders)
                is { Receipt.Refusal.Code: not RefusalCode.MemoryFull } added)
            {
                count = added.Reply;
            }

            SnapshotResult snapshot = await group.SnapshotAsync();
            if (!snapshot.IsTaken)
            {
                throw new IOException($"{snapshot}");
            }

            GC.Collect();
        }
        while (group.CheckMemory(1 << 20).Code == RefusalCode.None);

        // The next release would be another process.
        await engine.CloseGroupAsync(group.Number);
        machine.State.Clear();
        machine.State.TrimExcess();
        return count;
    }

    internal sealed record Order(string Text, int Count);

    [Replicated(Deterministic = true)]
    internal sealed partial class Shop([NotStored] bool migrates, [NotStored] bool sorts) : ITypedMachine
    {
        [StoredAs("")]
        public Dictionary<int, Order> State { get; } = [];

        /// <summary>One member never disagrees with itself, which is what would switch the sorting on.</summary>
        ApplyRules ITypedMachine.Rules
        {
            get => Rules;
            set => Rules = value with { NeedsEqualSnapshots = sorts };
        }

        protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => migrates
            ? [MigrateEach("", static order => new JsonObject { ["Text"] = (string?)order!["Text"], ["Count"] = 2 })]
            : [];

        [Command]
        public int Add(Order[] orders)
        {
            Array.ForEach(orders, order => State.Add(State.Count, order));
            return State.Count;
        }
    }
}
