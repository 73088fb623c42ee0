// Goal: a release serves only if it reads every stored row whole, and otherwise names the cause and loses nothing.
// Method: one replica in memory, on virtual time, restarts with other classes, from a snapshot or from its log.
using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Typed.Rows;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class RowReleaseTests
{
    private static readonly GroupOptions NoSnapshots = GroupOptions.Raft() with { Snapshots = new() { LogBytes = 0 } };

    [SimulatedTheory]
    [InlineData(typeof(Shop.TableRenamed), "'Accounts' has rows", "[StoredAs(\"Accounts\")]")]
    [InlineData(typeof(Shop.TableAsField), "'Accounts' is stored as a table", "OnVersionRaised")]
    [InlineData(typeof(Shop.FieldAsTable), "'Count' is stored as a plain field", "OnVersionRaised")]
    [InlineData(typeof(Shop.MemberRenamed), "'Accounts'", "$.Cents has data")]
    [InlineData(typeof(Shop.MemberNarrowed), "'Accounts'", "$.Cents has a value of type Int64")]
    [InlineData(typeof(Shop.MemberRequired), "'Accounts'", "$.Owner was not stored")]
    [InlineData(typeof(Shop.ValueRemoved), "'Accounts'", "$.Tier has the enum value 'Gold'")]
    [InlineData(typeof(Shop.KeyRetyped), "'Accounts'", "stored as String, and is now Guid")]
    [InlineData(typeof(Shop.KeyIgnoresCase), "'Accounts'", "another comparer")]
    [InlineData(typeof(Shop.KeySwapped), "'Sales'", "is now (Till,Day,Tier)")]
    [InlineData(typeof(Shop.KeyNarrowed), "'Sales'", "from 0 to 255")]
    [InlineData(typeof(Shop.KeyRenumbered), "'Sales'", "enum value Gold")]
    [InlineData(typeof(Shop.KeyValueRemoved), "'Sales'", "enum value Gold")]
    [InlineData(typeof(Shop.TableInWholeMigration), "only the fields", "MigrateEach")]
    public async Task A_release_that_would_lose_data_does_not_serve(Type release, string subject, string cause)
    {
        foreach (GroupOptions options in new[] { GroupOptions.Raft(), NoSnapshots })
        {
            await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
            IGroup<Shop.First> first = await OpenAsync(cluster, new Shop.First(), options);
            _ = (await first.PutAsync("ann", 700)).EnsureSuccess();
            Assert.True(options == NoSnapshots || (await first.Group.SnapshotAsync()).IsTaken);

            Engine engine = await cluster.RestartAsync(1);
            var machine = (IStateMachine)Activator.CreateInstance(release)!;
            Group group = await engine.OpenGroupAsync("rows", machine, options);
            await Ambient.Delay(TimeSpan.FromSeconds(10));
            string complaint = options == NoSnapshots ? Assert.Single(group.Problems) : $"{group.Fault}";

            Assert.Contains(subject, complaint);
            Assert.Contains(cause, complaint);
            Assert.DoesNotContain("SkipCommands", complaint);
            Assert.Equal(700, (await (await OpenAsync(cluster, new Shop.First(), options)).TotalAsync()).Value);
        }
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Renames_and_additions_roll_in_and_back(bool replays)
    {
        GroupOptions? options = replays ? NoSnapshots : null;
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Shop.First(), options)).PutAsync("ann", 700)).EnsureSuccess();

        IGroup<Shop.Renamed> renamed = await OpenAsync(cluster, new Shop.Renamed(), options);
        _ = (await renamed.PutAsync("bob", 70)).EnsureSuccess();
        Assert.Equal(
            "RenamedRow { Amount = 700, Tier = Premium, Limit = 7 } (1000, 2, Gold) 0 3",
            (await renamed.DescribeAsync()).Value);

        Assert.True(replays || (await renamed.Group.SnapshotAsync()).IsTaken);
        IGroup<Shop.First> first = await OpenAsync(cluster, new Shop.First(), options);
        _ = (await first.PutAsync("eve", 7)).EnsureSuccess();
        Assert.Equal(777, (await first.TotalAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_migration_runs_once_for_each_row_that_it_concerns()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Shop.First())).PutAsync("ann", 750)).EnsureSuccess();
        _ = (await (await OpenAsync(cluster, new Shop.Migrated())).PutAsync("bob", 25)).EnsureSuccess();

        Assert.Equal((7.75m, 2), (await (await OpenAsync(cluster, new Shop.Migrated())).TotalAsync()).Value);
        Exception typo = await Assert.ThrowsAsync<ArgumentException>(
            () => OpenAsync(cluster, new Shop.Numbered(1, "Acounts")));
        Assert.Contains("'Acounts'", typo.Message);
    }

    [SimulatedFact]
    public async Task An_assigned_row_loses_what_a_migration_removes_and_a_read_one_does_not()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Wallets.WithCards())).FillAsync(2, "Visa")).EnsureSuccess();
        IGroup<Wallets.WithoutCards> wallets = await OpenAsync(cluster, new Wallets.WithoutCards());

        Assert.Equal(1, (await wallets.LookAsync(0)).Reply);
        Assert.Equal(4, Wallets.CountStored(wallets.Group, "Visa"));
        _ = (await wallets.AssignAsync(0)).EnsureSuccess();
        Assert.Equal(3, Wallets.CountStored(wallets.Group, "Visa"));
    }

    [SimulatedFact]
    public async Task An_unreadable_row_is_no_result_of_a_command_that_catches_it()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Shop.First())).PutAsync("ann", 750)).EnsureSuccess();
        bool fails = false;
        IGroup<Shop.Migrated> shop = await OpenAsync(cluster, new Shop.Migrated(() => fails));
        Assert.True((await shop.HasAsync("ann")).Reply);
        var key = IdempotencyKey.Of("has", TimeSpan.FromMinutes(1));

        fails = true;
        Assert.Equal(new(RefusalCode.NotDeployed, 1), (await shop.HasAsync("ann", key)).Receipt.Refusal);
        fails = false;
        Assert.True((await shop.HasAsync("ann", key)).Reply);
    }

    [SimulatedFact]
    public async Task A_table_gets_another_key_and_is_dropped()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Shop.First(), NoSnapshots)).FillAsync(40_000)).EnsureSuccess();
        IGroup<Shop.Rekeying> rekeying = await OpenAsync(cluster, new Shop.Rekeying(), NoSnapshots);
        await Ambient.Delay(TimeSpan.FromSeconds(10));
        Assert.Equal((1, 0, 40_000), (await rekeying.CountsAsync()).Value);

        IGroup<Shop.Rekeyed> rekeyed = await OpenAsync(cluster, new Shop.Rekeyed(), NoSnapshots);
        Assert.Equal(40_000, (await rekeyed.SumAsync()).Reply);
        Assert.Equal(["Rates", "Sales", "Numbered"], CatalogOf(rekeyed.Machine).Tables.Select(static it => it.Name));
    }

    [SimulatedTheory]
    [InlineData(false, 1)]
    [InlineData(true, RowRegistration.ShapesMax)]
    public async Task The_catalog_does_not_grow_with_each_release(bool keepsRows, int shapes)
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        IGroup<Shop.Numbered> shop = null!;
        for (int release = 0; release <= 21; release++)
        {
            shop = await OpenAsync(cluster, new Shop.Numbered(release));
            _ = (await shop.PutAsync(keepsRows ? release : 0)).EnsureSuccess();
        }

        Assert.Equal(Enumerable.Repeat(21, keepsRows ? 22 : 1), (await shop.RowsAsync()).Value!);
        Assert.InRange(CatalogOf(shop.Machine).Tables[0].Shapes.Length, shapes, int.Max(shapes, 2));
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_row_keeps_the_defaults_with_which_it_was_first_read(bool replays)
    {
        GroupOptions? options = replays ? NoSnapshots : null;
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Plans.First(), options)).AddAsync("ann")).EnsureSuccess();

        // This release runs no command.
        Assert.Equal("7 True", (await (await OpenAsync(cluster, new Plans.Small(), options)).ShowAsync()).Value);
        await Ambient.Delay(TimeSpan.FromSeconds(1));

        IGroup<Plans.Large> large = await OpenAsync(cluster, new Plans.Large(), options);
        _ = (await large.AddAsync("bob")).EnsureSuccess();
        Assert.Equal("7 True 30; 10 False 30", (await large.ShowAsync()).Value);
        ulong position = large.Machine.RowState!.Position;
        await Ambient.Delay(TimeSpan.FromSeconds(10));
        Assert.Equal(position, large.Machine.RowState.Position);

        Assert.True(replays || (await large.Group.SnapshotAsync()).IsTaken);
        IGroup<Plans.Migrated> migrated = await OpenAsync(cluster, new Plans.Migrated(), options);
        Assert.Equal("7 30; 10 30", (await migrated.ShowAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_rollback_forgets_the_defaults_of_the_members_that_it_removes()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Plans.First())).AddAsync("ann")).EnsureSuccess();
        _ = await OpenAsync(cluster, new Plans.Small());
        await Ambient.Delay(TimeSpan.FromSeconds(1));
        _ = (await (await OpenAsync(cluster, new Plans.First())).AddAsync("bob")).EnsureSuccess();

        IGroup<Plans.Large> large = await OpenAsync(cluster, new Plans.Large());
        Assert.Equal("10 False 30; 10 False 30", (await large.ShowAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_former_default_must_fit_the_type_of_its_member()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Plans.First())).AddAsync("ann")).EnsureSuccess();
        Group small = (await OpenAsync(cluster, new Plans.Small())).Group;
        await Ambient.Delay(TimeSpan.FromSeconds(1));
        Assert.True((await small.SnapshotAsync()).IsTaken);

        Assert.Contains("former default of Note is null", await ComplaintAsync(cluster, new Plans.Noted()));
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_migration_may_be_edited_but_not_moved_as_well(bool replays)
    {
        GroupOptions? options = replays ? NoSnapshots : null;
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        IGroup<Plans.Doubled> doubled = await OpenAsync(cluster, new Plans.Doubled(), options);
        _ = (await doubled.AddAsync(5)).EnsureSuccess();
        Assert.True(replays || (await doubled.Group.SnapshotAsync()).IsTaken);

        string complaint = await ComplaintAsync(cluster, new Plans.Inserted(), options);
        Assert.Contains("Item 1 of StateMigrations had another name", complaint);
        Assert.Equal(6, (await (await OpenAsync(cluster, new Plans.EditedAndAppended(), options)).SumAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_migration_that_stored_nothing_may_be_replaced()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Plans.Doubled())).AddAsync(5)).EnsureSuccess();
        var withdrawn = new Plans.EditedAndAppended();
        Assert.Equal(6, (await (await OpenAsync(cluster, withdrawn)).SumAsync()).Value);
        await UntilAsync(() => !withdrawn.RowState!.NeedsAmendment);

        Assert.Equal(10, (await (await OpenAsync(cluster, new Plans.Reconsidered())).SumAsync()).Value);
    }

    [SimulatedFact]
    public async Task A_class_is_not_read_as_a_base_class_that_the_same_release_gives_it()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        _ = (await (await OpenAsync(cluster, new Plans.Dogs())).AddAsync("rex")).EnsureSuccess();

        Assert.Contains("would be read as its base class", await ComplaintAsync(cluster, new Plans.Animals()));
    }

    private static async Task<string> ComplaintAsync(
        InMemoryCluster cluster, IStateMachine machine, GroupOptions? options = null)
    {
        Engine engine = await cluster.RestartAsync(1);
        Group group = await engine.OpenGroupAsync("rows", machine, options ?? GroupOptions.Raft());
        await Ambient.Delay(TimeSpan.FromSeconds(10));
        return $"{group.Fault} {string.Join(' ', group.Problems)}";
    }

    private static RowCatalog CatalogOf(Generated.ReplicatedClass machine) => machine.RowState!.Capture().Catalog;

    private static async Task<IGroup<T>> OpenAsync<T>(InMemoryCluster cluster, T machine, GroupOptions? options = null)
        where T : class, IStateMachine
    {
        Engine engine = await cluster.RestartAsync(1);
        Group group = await engine.OpenGroupAsync("rows", machine, options ?? GroupOptions.Raft());
        _ = await group.WaitForLeaderAsync();
        return group.As<T>();
    }
}
