using System.Collections.Generic;
using System.Linq;
using CoreEngine.Members.Records;
using Xunit;

namespace CoreEngine.Tests.Members;

/// <summary>Goal: no order of events gives a record that breaks a rule of membership. Method: apply every event to
/// every record that a new directory can reach, with two values for each number, text and list.</summary>
public sealed class ReplicaRecordTests
{
    private static readonly bool[] Both = [false, true];

    private static readonly RecordEvent[] Events =
    [
        .. from groups in Both from backup in Both from layout in Both
           select new RecordEvent.Started(groups, backup, layout),
        .. Both.Select(it => new RecordEvent.Listed(it)),
        .. Both.Select(it => new RecordEvent.AdditionBegan(it)),
        .. Both.Select(it => new RecordEvent.Handover(it)),
        .. new uint[][] { [], [1], [2] }.Select(it => new RecordEvent.HeardGroups(it)),
        new RecordEvent.Counted(5),
        new RecordEvent.Counted(6),
        .. new[] { null, "first", "second" }.SelectMany(
            it => new RecordEvent[] { new RecordEvent.Excluded(it), new RecordEvent.LedSecondCluster(it) }),
        new RecordEvent.HeardCluster(),
        new RecordEvent.AdditionEnded(),
        new RecordEvent.Removed(),
        new RecordEvent.Readmitted(),
        new RecordEvent.Kept(),
        new RecordEvent.Retired(1),
        new RecordEvent.Retired(2),
    ];

    private static readonly (ReplicaRecord Before, RecordEvent Event, ReplicaRecord After)[] Steps = Explore();

    [Fact]
    public void Every_event_is_tried_and_every_phase_is_reached()
    {
        Assert.Equal(
            typeof(RecordEvent).Assembly.GetTypes().Where(it => it.BaseType == typeof(RecordEvent)).ToHashSet(),
            [.. Events.Select(it => it.GetType())]);
        Assert.Equal(7 * 3, Steps.Select(it => (it.After.Entry, it.After.Exit)).Distinct().Count());
    }

    [Fact]
    public void A_repeated_event_changes_nothing() =>
        Assert.All(Steps, it => Assert.Equal(it.After, it.After.Next(it.Event)));

    [Fact]
    public void A_replica_that_knows_a_cluster_never_becomes_a_founder_by_itself() => Assert.All(
        Steps.Where(it => it.Before.Entry is EntryPhase.Waiting or EntryPhase.Joining && !it.After.HasHeardCluster),
        it => Assert.True(
            it.Event is RecordEvent.AdditionEnded or RecordEvent.Removed
            || it is
            {
                Before.Entry: EntryPhase.Waiting,
                Event: RecordEvent.Started { HasGroups: true, HasLayout: false },
                After.Entry: EntryPhase.Member,
            }));

    [Fact]
    public void Only_the_end_of_a_change_adds_a_replica() => Assert.All(
        Steps.Where(it => it.Before.Entry != EntryPhase.Added && it.After.Entry == EntryPhase.Added),
        it => Assert.IsType<RecordEvent.AdditionEnded>(it.Event));

    [Fact]
    public void Only_a_leader_takes_an_outsider_back_and_only_the_operator_keeps_a_second_cluster() => Assert.All(
        Steps.Where(it => it.After.Exit < it.Before.Exit),
        it => Assert.True((it.Before.Exit, it.Event)
            is (ExitPhase.Outside, RecordEvent.Readmitted) or (ExitPhase.Stopped, RecordEvent.Kept)));

    [Fact]
    public void The_first_reason_stays_until_the_exit_changes() => Assert.All(Steps, it => Assert.True(
        it.After.Exit == ExitPhase.None ? it.After.Reason is null
        : it.After.Exit != it.Before.Exit || it.Before.Reason is null || it.After.Reason == it.Before.Reason));

    [Fact]
    public void A_retirement_is_never_forgotten_and_a_restart_does_not_end_a_handover() => Assert.All(Steps, it =>
    {
        Assert.True(it.After.RetiredAt >= it.Before.RetiredAt);
        Assert.True(it is not { Before.IsHandingOver: true, After.IsHandingOver: false }
            || it.Event is RecordEvent.Handover || it.After.RetiredAt > it.Before.RetiredAt);
    });

    [Fact]
    public void A_group_is_new_only_for_the_members_that_were_counted_and_only_if_none_had_it() =>
        Assert.All(Steps, it =>
        {
            Assert.True(it.After.CountedFor == it.Before.CountedFor || it.Event is RecordEvent.Counted);
            Assert.Empty(it.Before.KnownGroups.Except(it.After.KnownGroups));
            Assert.False(it.After.KnowsIsNew(1, 0));
            Assert.False(it.After.KnowsIsNew(1, 5) && (it.After.CountedFor != 5 || it.After.IsCandidate
                || it.After.Exit != ExitPhase.None || it.Event is RecordEvent.HeardGroups { Groups: [1] }));
        });

    [Fact]
    public void The_remedies_make_a_member_of_any_record() => Assert.All(Steps, it =>
    {
        RecordEvent[] remedies =
        [
            new RecordEvent.Kept(), new RecordEvent.Readmitted(), new RecordEvent.Handover(IsRunning: false),
            new RecordEvent.Counted(5), new RecordEvent.AdditionEnded(),
        ];
        Assert.True(remedies.Aggregate(it.After, (record, remedy) => record.Next(remedy)).KnowsIsNew(3, 5));
    });

    private static (ReplicaRecord, RecordEvent, ReplicaRecord)[] Explore()
    {
        List<(ReplicaRecord, RecordEvent, ReplicaRecord)> steps = [];
        HashSet<string> seen = [];
        Queue<ReplicaRecord> pending = new(Events.OfType<RecordEvent.Started>().Select(ReplicaRecord.Unwritten.Next));
        while (pending.TryDequeue(out ReplicaRecord? record))
        {
            bool isNew = seen.Add($"{record} {string.Join(',', record.KnownGroups)}");
            foreach (RecordEvent next in isNew ? Events : [])
            {
                steps.Add((record, next, record.Next(next)));
                pending.Enqueue(record.Next(next));
            }
        }

        return [.. steps];
    }
}
