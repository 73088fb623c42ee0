using CoreEngine.Protocol;
using CoreEngine.Storage;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>
/// Goal: what is staged from a backlog is a log that recovery accepts. Method: items as cores ask for them, taken out
/// one by one.
/// </summary>
public sealed class PersistBacklogTests
{
    [Fact]
    public void ATruncation_LowersTheOneBeforeIt_WhenItsEntriesAreNeverWritten()
    {
        var backlog = new PersistBacklog();
        backlog.Add(Entries(1, 2, 5), 256);
        backlog.Add(Truncation(2, 3), 0);
        backlog.Add(Entries(3, 4, 6), 192);
        backlog.Add(Truncation(4, 1), 0);
        backlog.Add(Entries(5, 2, 2), 64);
        ulong end = 1;
        while (!backlog.IsEmpty)
        {
            PersistItem item = backlog.Next;
            Assert.True(item.Kind == PersistKind.Entries || item.Last <= end, $"{item} stands behind {end}");
            end = item.Kind == PersistKind.Truncate || item.First <= item.Last ? item.Last : end;
            backlog.Pop();
        }

        Assert.Equal(2UL, end);
    }

    [Fact]
    public void ATruncation_LeavesALowerOneAsItIs()
    {
        var backlog = new PersistBacklog();
        backlog.Add(Truncation(1, 3), 0);
        backlog.Add(Entries(2, 4, 9), 384);
        backlog.Add(Truncation(3, 6), 0);
        Assert.Equal(3UL, backlog.Next.Last);
        backlog.Pop();
        Assert.Equal(6UL, backlog.Next.Last);
    }

    [Fact]
    public void WhatIsStaged_BecomesDurable_HoweverMuchComesMeanwhile()
    {
        // Every turn brings a piece, and the log takes a piece less than has come: never is it empty.
        const ulong PieceEntries = 100;
        const long PieceBytes = 64 * 1024;
        var backlog = new PersistBacklog();
        ulong ticket = 0;
        ulong staged = 0;
        ulong durable = 0;
        backlog.Add(Entries(++ticket, 1, PieceEntries), PieceBytes);
        for (int turn = 0; turn < 1000; turn++)
        {
            ulong first = (ticket * PieceEntries) + 1;
            backlog.Add(Entries(++ticket, first, first + PieceEntries - 1), PieceBytes);
            staged += PieceEntries;
            while (!backlog.IsEmpty && backlog.Next.Last <= staged)
            {
                backlog.Fence(backlog.Next.Ticket, staged, merge: false);
                backlog.Pop();
            }

            durable = backlog.TryRelease(staged, out ulong released) ? released : durable;
            ulong behind = (staged / PieceEntries) - durable;
            Assert.InRange(behind, 0UL, (ulong)(PersistBacklog.MergeBytesMax / PieceBytes));
        }
    }

    private static PersistItem Entries(ulong ticket, ulong first, ulong last) =>
        new(PersistKind.Entries, ticket, 1, 0, 0, first, last);

    private static PersistItem Truncation(ulong ticket, ulong last) =>
        new(PersistKind.Truncate, ticket, 1, 0, 0, 0, last);
}
