// Goal: OnChange sees every stored edit. Method: the hook fails, or its replica stops during the call.
using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Yjs.Rooms;
using Xunit;
using static CoreEngine.Yjs.Tests.Rooms.Client;

namespace CoreEngine.Yjs.Tests.Rooms;

public sealed class ChangeReportTests
{
    private readonly ConcurrentQueue<YjsChange> _changes = [];
    private int _calls;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_failed_call_is_repeated_with_the_whole_room(bool staysOpen)
    {
        Timeouts timeouts = staysOpen ? Site.Patient : Site.Patient with { Sweep = TimeSpan.FromSeconds(1) };
        await using Site site = await Site.StartAsync(1, Hook(2, static () => throw new IOException()), timeouts);
        _ = staysOpen ? await site.JoinAsync(1) : null;
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("a"), "ann");
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("b", 1, 1), "ann");

        await UntilAsync(async () => _changes.Count == 2 && !await IsMarkedAsync(site));
        Assert.Equal(["ann", null], _changes.Select(static it => it.User));
        Assert.Equal(Typing("ab"), _changes.Last().Update.ToArray());
    }

    [Fact]
    public async Task A_call_that_a_stop_interrupts_is_repeated_after_the_start()
    {
        var never = new TaskCompletionSource();
        Timeouts timeouts = Site.Patient with { Callback = TimeSpan.FromHours(1) };
        await using Site site = await Site.StartAsync(1, Hook(1, () => new(never.Task)), timeouts);
        _ = site.Engine(1).ApplyYjsUpdateAsync("room", Typing("plan"), "ann");
        await UntilAsync(() => Volatile.Read(ref _calls) == 1);

        await site.StopAsync(1);
        await site.StartAsync(1u);

        await UntilAsync(async () => !_changes.IsEmpty && !await IsMarkedAsync(site));
        Assert.Equal(Typing("plan"), Assert.Single(_changes).Update.ToArray());
    }

    [Fact]
    public async Task A_write_that_takes_effect_after_its_failure_is_reported()
    {
        await using Site site = await Site.StartAsync(1, Hook(0, static () => default));
        _ = await site.JoinAsync(1);
        byte[] update = Typing("late");
        await RoomServer.Of(site.Engine(1)).VisitAsync("room", YjsAccess.ReadWrite, room =>
            Assert.ThrowsAsync<CloseException>(() => room.Reports!.AddAsync(update, "ann", async _ =>
            {
                await room.Store.AddAsync(update, new());
                throw new CloseException(CloseReason.Unavailable, "The outcome is unknown.");
            })));

        await UntilAsync(() => !_changes.IsEmpty);
        Assert.Equal(update, Assert.Single(_changes).Update.ToArray());
    }

    [Fact]
    public async Task An_open_room_takes_over_the_mark_of_a_replica_that_has_left()
    {
        await using Site site = await Site.StartAsync(1, Hook(0, static () => default));
        _ = await site.JoinAsync(1);
        await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("a"), "ann");
        Document document = await site.Engine(1).Documents.OpenAsync("yjs/room");
        _ = (await document.Fields("unreported").SetAsync("7", "1")).EnsureSuccess();

        await UntilAsync(async () => _changes.Count == 2 && !await IsMarkedAsync(site));
        Assert.Equal(["ann", null], _changes.Select(static it => it.User));
    }

    [Fact]
    public async Task Calls_that_succeed_are_not_repeated()
    {
        await using Site site = await Site.StartAsync(1, Hook(0, static () => default));
        for (int clock = 0; clock < 50; clock++)
        {
            await site.Engine(1).ApplyYjsUpdateAsync("room", Typing("a", 1, clock), "ann");
        }

        await UntilAsync(async () => !await IsMarkedAsync(site));
        Assert.Equal(Enumerable.Repeat("ann", 50), _changes.Select(static it => it.User));
    }

    private static async Task<bool> IsMarkedAsync(Site site) =>
        (await (await site.Engine(1).Documents.OpenAsync("yjs/room")).Fields("unreported").CountAsync()).Value > 0;

    /// <summary>Records each call but one.</summary>
    private YjsOptions Hook(int call, Func<ValueTask> instead) => new()
    {
        OnChange = change =>
        {
            if (Interlocked.Increment(ref _calls) == call)
            {
                return instead();
            }

            _changes.Enqueue(change);
            return default;
        },
    };
}
