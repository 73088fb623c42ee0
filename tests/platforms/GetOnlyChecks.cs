using System.Buffers;
using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using CoreEngine;
using static JsonChecks;

/// <summary>Data in a get-only property is carried with the JIT, and refused with NativeAOT.</summary>
internal static class GetOnlyChecks
{
    private static readonly bool IsNative = !RuntimeFeature.IsDynamicCodeSupported;

    public static async Task RunAsync()
    {
        ConcurrentQueue<string> log = [];
        await using InMemoryCluster cluster =
            await InMemoryCluster.StartAsync(1, options => options with { Log = log.Enqueue });
        Group group = await cluster[1].OpenGroupAsync("parcels", new Parcels(), GroupOptions.Raft());
        await group.WaitForLeadershipAsync();
        IGroup<Parcels> parcels = group.As<Parcels>();

        CommandResult<Parcel> plain = await parcels.ProposeAsync(new Parcel { Secret = "s" });
        Expect(plain.Status == CommandStatus.Applied, "new IDs, times and computed properties are accepted");
        foreach (string member in new[] { "Tags", "Size", "Weight", "Stops", "Seals" })
        {
            CommandResult<Parcel> sent = await parcels.ProposeAsync(new Parcel { Inner = [Parcel.With(member)] });
            ExpectWholeOr(CommandStatus.Refused, sent, member);
            ExpectWholeOr(CommandStatus.ReplyLost, await parcels.ProposeAsync(new Parcel { Asks = member }), member);
            CheckStoredValue(member);
        }

        Engine restarted = await cluster.RestartAsync(1);
        await restarted.OpenGroupAsync("parcels", new Parcels(), GroupOptions.Raft());
        await restarted.DisposeAsync();
        int warnings = log.Count(line => line.Contains($"types in {nameof(ParcelJson)}"));
        Expect(warnings == (IsNative ? 1 : 0), "only NativeAOT warns of unchecked fields, and once");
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
        ISerializer<Parcel> values = Serializers.Whole(Serializers.Json<Parcel>(ParcelJson.Default));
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

        public int Width { get; set; }
    }

    internal sealed class Parcel
    {
        private readonly List<int> _stops = [];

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

        public IReadOnlyList<int> Stops => _stops.AsReadOnly();

        public DateTime Created { get; } = DateTime.UtcNow;

        [JsonIgnore]
        public string? Secret { get; set; }

        public bool HasSecret => Secret is not null;

        public static Parcel With(string member)
        {
            var parcel = new Parcel(member == nameof(Weight) ? 7 : 0);
            parcel.Size.Width = member == nameof(Size) ? 7 : 0;
            parcel.Tags.UnionWith(member == nameof(Tags) ? [7] : []);
            parcel.Seals.ExceptWith(member == nameof(Seals) ? [7] : []);
            parcel._stops.AddRange(member == nameof(Stops) ? [7] : []);
            return parcel;
        }

        public int Sum() => Tags.Sum() + Size.Width + Weight + Stops.Sum() + (7 - Seals.Sum());
    }

    private sealed class Parcels() : StateMachine<int, Parcel, Parcel>(0, ParcelJson.Default)
    {
        protected override Parcel Apply(Parcel command, CommandContext context) =>
            command.Asks is { } member ? new() { Inner = [Parcel.With(member)] } : command;
    }
}

[JsonSerializable(typeof(GetOnlyChecks.Parcel))]
internal sealed partial class ParcelJson : JsonSerializerContext;
