using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>An in-memory and a SQLite state machine whose version rose to 1 before their snapshot, and to 2 after it.
/// Each version has a migration.</summary>
internal sealed class VersionSample : ISample
{
    private const int Latest = 2;

    public Task OpenAsync(IReadOnlyList<Replica> replicas) => OpenAsync(replicas[0], Latest);

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        for (int version = 0; version <= Latest; version++)
        {
            foreach (IGroup<IPoints> group in await OpenAsync(replicas[0], version))
            {
                Expect(CommandStatus.Applied, (await AddAsync(group, 3)).Status);
                if (version == 1)
                {
                    await SnapshotAsync(group.Group);
                }

                Expect(CommandStatus.Applied, (await AddAsync(group, 4)).Status);
                Expect(5, group.Group.FeatureLevel);
                if (version < Latest)
                {
                    await replicas[0].Engine.CloseGroupAsync(group.Machine is Points ? 1u : 2u);
                    (group.Machine as IDisposable)?.Dispose();
                }
            }
        }
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        foreach (IGroup<IPoints> group in await OpenAsync(replicas[0], Latest))
        {
            Console.WriteLine($"{group.Group.Name}: {await AddAsync(group, 5)}");
            if (restarts == 1)
            {
                await SnapshotAsync(group.Group);
            }
        }
    }

    private static async Task<IGroup<IPoints>[]> OpenAsync(Replica replica, int version)
    {
        IGroup<IPoints>[] groups =
        [
            await replica.OpenAsync("memory", new Points(version), new() { Group = 1 }),
            await replica.OpenAsync("sql", new SqlPoints(replica.DatabaseOf("sql"), version), new() { Group = 2 }),
        ];
        foreach (IGroup<IPoints> group in groups)
        {
            await UntilAsync(async () => version ==
                await QueryAsync(group.Group.As<IStateMachine>(), _ => group.Machine.ActiveApplicationVersion));
        }

        return groups;
    }

    private static ValueTask<CommandResult<long>> AddAsync(IGroup<IPoints> group, long amount) =>
        group is IGroup<Points> memory ? memory.ProposeAsync(amount) : ((IGroup<SqlPoints>)group).ProposeAsync(amount);
}

internal interface IPoints : IStateMachine
{
    int ActiveApplicationVersion { get; }
}

/// <summary>The state is stored multiplied by two for each migration.</summary>
internal sealed partial class Points : IPoints
{
    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
        new Func<JsonNode?, JsonNode?>[] { Twice, Twice, Twice }[..ApplicationVersion];

    private static JsonNode Twice(JsonNode? old) => 2 * (long)old!;

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => State *= 100;

    private long Run(long command, CommandContext context) =>
        (State += (command * (1 + context.ApplicationVersion)) << ApplicationVersion) >> ApplicationVersion;
}

internal sealed partial class SqlPoints : IPoints
{
    protected override string Schema => "CREATE TABLE points (amount INTEGER NOT NULL)";

    protected override IReadOnlyDictionary<int, string> SchemaMigrations => Enumerable.Range(1, ApplicationVersion)
        .ToDictionary(
            static number => number,
            static number => $"ALTER TABLE points ADD added{number}; UPDATE points SET amount = amount * 100");

    private long Run(long command, CommandContext context)
    {
        _ = Execute("INSERT INTO points (amount) VALUES ($1)", command * (1 + context.ApplicationVersion));
        return Query("SELECT sum(amount) FROM points", static row => row.GetInt64(0))[0];
    }
}
