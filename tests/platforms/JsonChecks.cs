using System.Text.Json.Serialization;
using CoreEngine;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;

/// <summary>The engine finds what JSON would drop by reflection, and a compiler can hide members from it.</summary>
internal static class JsonChecks
{
    public static async Task RunAsync()
    {
        GroupKeys keys = Ed25519Keys.Generate(1)[0];
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        IGroup<Pages> pages = await OpenAsync(cluster[1], keys);
        var command = new Request(new Page { 1 }, Total: 0);
        CommandResult<Answer> result = await pages.ProposeAsync(command);
        CommitProof proof = (await pages.Group.GetOutcomeProofAsync(result.Receipt.Coordinate)).Proof!;
        bool Proves(Request request, object data) => proof.TryVerifyTypedReply(
            keys.Trusted, cluster[1].Cluster, pages.Group.Number, request, Serializers.Json<Request>(PageJson.Default),
            new Answer(data), Serializers.Json<Answer>(PageJson.Default), out _, out _);

        var lossy = new Request(new Page { 1 }, Total: 0);
        lossy.Page.Total = 7;
        Expect(Proves(command, result.Reply.Data), "the received reply is proven");
        Expect(Proves(command, new Named("a")), "an equal reply is proven");
        Expect(!Proves(command, new Aged("a", 7)), "a reply with unsigned data is not proven");
        Expect(!Proves(lossy, result.Reply.Data), "a command with unsigned data is not proven");
        Expect((await pages.ProposeAsync(lossy)).Status == CommandStatus.Refused, "a lossy command is refused");

        // Trimming removes an unused property with its [JsonIgnore], and the engine then refuses the field.
        GC.KeepAlive(command.Page.Instance);
        Expect((await pages.Group.SnapshotAsync()).IsTaken, "a snapshot may omit what has [JsonIgnore]");

        pages = await OpenAsync(await cluster.RestartAsync(1), keys);
        Expect((await pages.ProposeAsync(new Request([], Total: 7))).Status == CommandStatus.Applied, "a write");
        Expect(!(await pages.Group.SnapshotAsync()).IsTaken, "a lossy snapshot is refused");
        pages = await OpenAsync(await cluster.RestartAsync(1), keys);
        Expect((await pages.QueryAsync(machine => machine.Total)).Value == 7, "the write survives a restart");
    }

    private static async Task<IGroup<Pages>> OpenAsync(Engine engine, GroupKeys keys)
    {
        Group group = await engine.OpenGroupAsync("json", new Pages(), GroupOptions.Raft(keys));
        await group.WaitForLeadershipAsync();
        return group.As<Pages>();
    }

    internal static void Expect(bool holds, string what)
    {
        if (!holds)
        {
            Console.WriteLine($"failed: {what}");
            Environment.ExitCode = 1;
        }
    }

    internal interface INamed
    {
        string Name { get; }
    }

    internal sealed record Request(Page Page, int Total);

    internal sealed record Answer(object Data);

    internal sealed class Page : List<int>
    {
        public int Total { get; set; }

        [JsonIgnore]
        public Guid Instance { get; } = Guid.NewGuid();
    }

    private sealed record Named(string Name) : INamed;

    private sealed record Aged(string Name, int Age) : INamed;

    private sealed class Pages() : StateMachine<Page, Request, Answer>([], PageJson.Default)
    {
        public int Total => State.Total;

        protected override Answer Apply(Request command, CommandContext context)
        {
            State.AddRange(command.Page);
            State.Total += command.Total;
            return new(new Named("a"));
        }
    }
}

[JsonSerializable(typeof(JsonChecks.Request))]
[JsonSerializable(typeof(JsonChecks.Answer))]
[JsonSerializable(typeof(JsonChecks.INamed))]
[JsonSerializable(typeof(System.Text.Json.JsonElement))]
internal sealed partial class PageJson : JsonSerializerContext;
