using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using System.Text.Json.Serialization;
using CoreEngine;
using static JsonChecks;

/// <summary>Data in a get-only auto-property is carried with the JIT, and refused with NativeAOT.</summary>
internal static class GetOnlyChecks
{
    private static readonly bool IsNative = !RuntimeFeature.IsDynamicCodeSupported;
    private static readonly ParcelJson Relaxed = new(new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });

    public static async Task RunAsync()
    {
        ConcurrentQueue<string> log = [];
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, options => options with { Log = log.Enqueue });
        Group group = await cluster[1].OpenGroupAsync("parcels", new Parcels(), GroupOptions.Raft());
        await group.WaitForLeadershipAsync();
        IGroup<Parcels> parcels = group.As<Parcels>();

        CommandResult<Parcel> plain = await parcels.ProposeAsync(new Parcel { Secret = "s", Size = { Time = 1 } });
        Expect(plain.Status == CommandStatus.Applied, "new IDs, times and computed properties are accepted");
        foreach (string member in new[] { "Tags", "Size", "Weight", "Stops", "Seals" })
        {
            CommandResult<Parcel> sent = await parcels.ProposeAsync(new Parcel { Inner = [Parcel.With(member)] });
            ExpectWholeOr(CommandStatus.Refused, sent, member);
            CheckStoredValue(member);
        }

        // The caller cannot tell a change to the seals from another release's initializer.
        foreach (string member in new[] { "Tags", "Size", "Weight", "Stops" })
        {
            ExpectWholeOr(CommandStatus.ReplyLost, await parcels.ProposeAsync(new Parcel { Asks = member }), member);
        }

        Engine restarted = await cluster.RestartAsync(1);
        await restarted.OpenGroupAsync("parcels", new Parcels(), GroupOptions.Raft());
        await OpenTalliesAsync(restarted, log);
        await restarted.DisposeAsync();
        Expect(log.Any(line => line.Contains("JSON would lose Tally._count")), "a visible private field is named");
        int warnings = log.Count(line => line.Contains($"types in {nameof(ParcelJson)}"));
        Expect(warnings == (IsNative ? 1 : 0), "only NativeAOT warns of unchecked fields, and once");
    }

    /// <summary>The attribute keeps the field's metadata, as "dotnet run" does.</summary>
    [DynamicDependency(DynamicallyAccessedMemberTypes.NonPublicFields, typeof(Tally))]
    private static async Task OpenTalliesAsync(Engine engine, ConcurrentQueue<string> log)
    {
        try
        {
            await engine.OpenGroupAsync("tallies", new Tallies(), GroupOptions.Raft() with { Group = 2 });
        }
        catch (ArgumentException error) when (!IsNative)
        {
            log.Enqueue(error.Message);
        }
    }

    private static void ExpectWholeOr(CommandStatus failure, CommandResult<Parcel> result, string member)
    {
        if (IsNative)
        {
            Expect(result.Status == failure && Names(result.Error, member), $"{member} gives {failure}");
            return;
        }

        Expect(result.Reply.Inner[0].Sum() == 7, $"{member} is carried");
    }

    private static void CheckStoredValue(string member)
    {
        ISerializer<Parcel> values = Serializers.Whole(Serializers.Json<Parcel>(Relaxed));
        values.Serialize(new(), new ArrayBufferWriter<byte>());
        var bytes = new ArrayBufferWriter<byte>();
        try
        {
            values.Serialize(Parcel.With(member), bytes);
            Expect(values.Deserialize(bytes.WrittenSpan).Sum() == 7, $"a stored value keeps {member}");
        }
        catch (ArgumentException error)
        {
            Expect(IsNative && Names(error.Message, member), $"the refusal of a stored value names {member}");
        }
    }

    private static bool Names(string? error, string member) => error?.Contains($"Parcel.{member} would") == true;

    internal sealed class Box
    {
        public Guid Id { get; set; } = Guid.NewGuid();

        public long Time { get; set; } = DateTimeOffset.UtcNow.ToUnixTimeSeconds();

        public int Width { get; set; }
    }

    internal sealed class Parcel
    {
        public Parcel()
        {
        }

        private Parcel(int weight) => Weight = weight;

        public string? Asks { get; set; }

        public List<Parcel> Inner { get; set; } = [];

        public HashSet<int> Tags { get; } = [];

        public HashSet<int> Seals { get; } = [7];

        public Box Size { get; } = new();

        public int Weight { get; }

        public string Kind { get; } = "letter+gift";

        public IList<int> Stops { get; } = [];

        public bool IsRouted { get; set; }

        public int FirstStop => IsRouted ? Stops[0] : 0;

        public DateTime Created { get; } = DateTime.UtcNow;

        [JsonIgnore]
        public string? Secret { get; set; }

        public IReadOnlyList<bool> HasSecret => Array.AsReadOnly([Secret is not null]);

        public static Parcel With(string member)
        {
            var parcel = new Parcel(member == nameof(Weight) ? 7 : 0);
            parcel.Size.Width = member == nameof(Size) ? 7 : 0;
            parcel.Tags.UnionWith(member == nameof(Tags) ? [7] : []);
            parcel.Seals.ExceptWith(member == nameof(Seals) ? [7] : []);
            if (member == nameof(Stops))
            {
                parcel.Stops.Add(7);
                parcel.IsRouted = true;
            }

            return parcel;
        }

        public int Sum() => Tags.Sum() + Size.Width + Weight + Stops.Sum() + (7 - Seals.Sum());
    }

    internal sealed class Tally
    {
        private int _count;

        public int Add(int amount) => _count += amount;
    }

    private sealed class Tallies() : StateMachine<Tally, int, int>(new(), ParcelJson.Default)
    {
        protected override int Apply(int command, CommandContext context) => State.Add(command);
    }

    private sealed class Parcels() : StateMachine<int, Parcel, Parcel>(0, ParcelJson.Default)
    {
        protected override Parcel Apply(Parcel command, CommandContext context) =>
            command.Asks is { } member ? new() { Inner = [Parcel.With(member)] } : command;
    }
}

[JsonSerializable(typeof(GetOnlyChecks.Parcel))]
[JsonSerializable(typeof(GetOnlyChecks.Tally))]
internal sealed partial class ParcelJson : JsonSerializerContext;
