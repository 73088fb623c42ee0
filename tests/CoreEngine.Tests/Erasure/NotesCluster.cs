using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Erasure;

/// <summary>Sets a note, or deletes it if the text is null.</summary>
internal sealed record Note(string Name, string? Text);

/// <summary>Replies with the note's previous text.</summary>
internal sealed class Notes() : PlainMachine<Dictionary<string, string>, Note, string>([])
{
    internal string? Find(string name) => State.GetValueOrDefault(name);

    protected override string Apply(Note command, CommandContext context)
    {
        _ = State.Remove(command.Name, out string? previous);
        _ = command.Text is not null && State.TryAdd(command.Name, command.Text);
        return previous ?? "";
    }
}

/// <summary>A group of <see cref="Notes"/>, and a search of its replicas' files.</summary>
internal sealed class NotesCluster(int size) : DiskCluster(size)
{
    internal const string Secret = "Qz7Xw1Kv9Jp3Yh5Bf2Md8Ng4Tc6Lr0Ws";
    internal const string Kept = "uE4aI8oU2eA6iO0yR3tP7sD1gH5kZ9xV";

    internal GroupOptions GroupOptions { get; set; } = GroupOptions.Raft();

    internal async Task StartAsync(params IEnumerable<uint> replicas)
    {
        foreach (uint id in replicas)
        {
            _ = await StartEngineAsync(id);
            _ = await StartGroupAsync(id, new Notes(), GroupOptions);
        }
    }

    internal Task<CommandResult<string>> SetAsync(string name, string? text, uint replica = 1)
    {
        var key = IdempotencyKey.Of(Ambient.NewGuid(), TimeSpan.FromHours(1));
        return RetryAsync(
            () => Group(replica).As<Notes>().ProposeAsync(new Note(name, text), key),
            static result => result.Status == CommandStatus.Applied);
    }

    /// <summary>Leaves the secret in each replica's snapshot and log, and in a cached reply.</summary>
    internal async Task WriteSecretAsync()
    {
        await UntilAsync(() => Group(1).FeatureLevel == FeatureLevels.Secrets);
        _ = await SetAsync("kept", Kept);
        _ = await SetAsync("large", string.Concat(Enumerable.Repeat(Secret, 2000)));
        _ = await SetAsync("private", Secret);
        foreach (uint id in Running)
        {
            await UntilAsync(() => Group(id).Frontiers.Applied >= Group(1).Frontiers.Applied);
            Assert.True((await Group(id).SnapshotAsync()).IsTaken);
            Assert.Contains(Find(id), static file => file.Contains("snap-", StringComparison.Ordinal));
            Assert.Contains(Find(id), static file => file.Contains("seg-", StringComparison.Ordinal));
        }
    }

    internal async Task DeleteSecretAsync()
    {
        _ = await SetAsync("large", null);
        Assert.Equal(Secret, (await SetAsync("private", null)).Reply);
    }

    internal string[] Find(uint replica) => FileSearch.Find(Directory(replica), Secret);

    internal async Task EraseAsync(uint replica = 1)
    {
        _ = (await Group(replica).EraseHistoryAsync(Timeout)).EnsureSuccess();
        Assert.Empty(Replicas.SelectMany(Find));
    }

    internal async Task VerifyKeptAsync()
    {
        foreach (uint id in Running)
        {
            QueryResult<string?> kept = await RetryAsync(
                () => Group(id).As<Notes>().QueryAsync(static notes => notes.Find("kept")),
                static result => result.IsGranted);
            Assert.Equal(Kept, kept.Value);
            Assert.Null(Group(id).Fault);
        }
    }
}
