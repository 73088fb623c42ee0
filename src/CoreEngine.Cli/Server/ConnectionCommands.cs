using System;
using System.Globalization;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Resp;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>READLEVEL and SESSION: how the later commands of a connection are run.</summary>
internal static class ConnectionCommands
{
    /// <summary>Leaves a resumed session more sequences than it can use below RESP's largest integer.</summary>
    private const ulong ResumedSequenceMax = 1UL << 62;

    private const string LevelsText =
        "ERR READLEVEL takes LINEARIZABLE, LEASE, STALE ms [ENTRIES count], ENTRIES count, OWN or LOCAL, "
        + "then optionally WITHIN ms (at most a day), then ORSTALE ms or ORLOCAL";

    private const string SessionText =
        "ERR SESSION takes OPEN [timeout-ms], RESUME number next-sequence, REPEAT sequence, CLOSE, or nothing";

    internal static async ValueTask AnswerAsync(
        CommandCode code, string[] words, Group group, ConnectionState connection, RespWriter output)
    {
        string? problem = code == CommandCode.ReadLevel
            ? AnswerLevel(words, connection, output)
            : await AnswerSessionAsync(words, group, connection, output);
        if (problem is not null)
        {
            output.Error(Encoding.UTF8.GetBytes(problem));
        }
    }

    /// <summary>Sets the read level. Without arguments, reports it and the last read's guarantee.</summary>
    /// <returns>The text of the error; null when it was answered.</returns>
    private static string? AnswerLevel(string[] words, ConnectionState connection, RespWriter output)
    {
        if (words.Length == 0)
        {
            output.Array(2);
            output.Bulk(Encoding.ASCII.GetBytes(NameOf(connection)));
            Write(connection.Last, output);
            return null;
        }

        ReadOnlySpan<string> rest = Array.ConvertAll(words, static word => word.ToUpperInvariant());
        var options = ReadOptions.TakeFrom(ref rest);
        if (LevelOf(rest) is not { } wanted)
        {
            return LevelsText;
        }

        connection.Use(wanted, isOwn: rest is ["OWN"], options);
        output.SimpleString("OK"u8);
        return null;
    }

    private static Read? LevelOf(ReadOnlySpan<string> words)
    {
        int first = words.Length > 1 ? ReadOptions.NumberOf(words[1]) : -1;
        int second = words.Length > 3 ? ReadOptions.NumberOf(words[3]) : -1;
        return words switch
        {
            ["LINEARIZABLE" or "OWN"] => Read.Linearizable,
            ["LEASE"] => Read.Lease,
            ["LOCAL"] => Read.Local,
            ["STALE", _] when first > 0 => Read.Stale(TimeSpan.FromMilliseconds(first)),
            ["STALE", _, "ENTRIES", _] when first > 0 && second >= 0 =>
                Read.Stale(TimeSpan.FromMilliseconds(first), second),
            ["ENTRIES", _] when first >= 0 => Read.StaleEntries(first),
            _ => null,
        };
    }

    private static string NameOf(ConnectionState connection) =>
        connection.IsOwn ? "Own" : connection.Level.ToString();

    private static void Write(ReadResult? last, RespWriter output)
    {
        if (last is not { } result)
        {
            output.Null();
            return;
        }

        string text = result.IsGranted
            ? $"{result.Guarantee} at t{result.Term}/i{result.Index}"
            : $"refused: {result.Refusal}";
        text += result.IsDegraded ? $", degraded by {result.DegradedBy}" : "";
        output.Bulk(Encoding.UTF8.GetBytes(text));
    }

    /// <returns>The text of the error; null when it was answered.</returns>
    private static async ValueTask<string?> AnswerSessionAsync(
        string[] words, Group group, ConnectionState connection, RespWriter output)
    {
        string action = words.Length == 0 ? string.Empty : words[0].ToUpperInvariant();
        var numbers = new ulong[int.Max(0, words.Length - 1)];
        for (int i = 0; i < numbers.Length; i++)
        {
            if (!ulong.TryParse(words[i + 1], NumberStyles.None, CultureInfo.InvariantCulture, out numbers[i]))
            {
                return SessionText;
            }
        }

        switch (action, numbers)
        {
            case ("", _):
                Show(connection, output);
                return null;
            case ("OPEN", { Length: <= 1 }) or ("RESUME", [> 0, > 0]) when connection.HasSession:
                return "ERR this connection has a session already: SESSION CLOSE ends it";
            case ("OPEN", { Length: <= 1 }):
                return await OpenAsync(numbers, group, connection, output);
            case ("RESUME", [> 0, > 0]):
                return await ResumeAsync(numbers[0], numbers[1], group, connection, output);
            case ("REPEAT", [> 0]) when connection.Session is { } session:
                return Repeat(numbers[0], session, connection, output);
            case ("CLOSE", []) when connection.HasSession:
                await connection.Leave()!.DisposeAsync();
                output.SimpleString("OK"u8);
                return null;
            case ("REPEAT", [> 0]) or ("CLOSE", []):
                return "ERR this connection has no session: SESSION OPEN begins one";
            default:
                return SessionText;
        }
    }

    private static async ValueTask<string?> OpenAsync(
        ulong[] numbers, Group group, ConnectionState connection, RespWriter output)
    {
        ulong timeoutMs = numbers.Length == 1 ? numbers[0] : (ulong)new SessionOptions().Timeout.TotalMilliseconds;
        if (timeoutMs is < Limits.SessionTimeoutMsMin or > Limits.SessionTimeoutMsMax)
        {
            return $"ERR a session's timeout is from {Limits.SessionTimeoutMsMin} to {Limits.SessionTimeoutMsMax} ms";
        }

        var options = new SessionOptions { Timeout = TimeSpan.FromMilliseconds(timeoutMs) };
        return Entered(await group.OpenSessionAsync(options), connection, output);
    }

    private static async ValueTask<string?> ResumeAsync(
        ulong id, ulong next, Group group, ConnectionState connection, RespWriter output) =>
        id > long.MaxValue || next > ResumedSequenceMax
            ? $"ERR out of range: a session ID is at most {long.MaxValue} and a sequence at most {ResumedSequenceMax}"
            : Entered(await group.ResumeSessionAsync(id, next), connection, output);

    private static string? Entered(Session session, ConnectionState connection, RespWriter output)
    {
        if (!session.IsOpen)
        {
            _ = session.Detach();
            return session.Opening.Outcome == Outcome.Unknown
                ? "UNKNOWN the session was not opened in time; if it was, it expires"
                : $"ERR no session: {session.Opening.Refusal}";
        }

        connection.Enter(session);
        Show(connection, output);
        return null;
    }

    private static string? Repeat(ulong sequence, Session session, ConnectionState connection, RespWriter output)
    {
        if (sequence >= session.NextSequence)
        {
            return $"ERR sequence {sequence} was not used: the next one is {session.NextSequence}";
        }

        connection.Repeat(sequence);
        output.SimpleString("OK"u8);
        return null;
    }

    /// <summary>Writes the session ID and next sequence, which let a client resume after reconnecting.</summary>
    private static void Show(ConnectionState connection, RespWriter output)
    {
        if (connection.Session is not { } session)
        {
            output.Null();
            return;
        }

        output.Array(2);
        output.Integer((long)session.Number);
        output.Integer((long)session.NextSequence);
    }
}
