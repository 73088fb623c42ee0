using System;
using System.Globalization;
using System.Text;
using System.Text.Unicode;
using CoreEngine.Cli.Resp;
using CoreEngine.Recipes.Locks;

namespace CoreEngine.Cli.Server;

/// <summary>The arguments of <c>CE.LOCK</c>, for the server and for <c>coreengine lock</c>.</summary>
internal static class LockSyntax
{
    internal const string Usage =
        "ERR wrong arguments for 'ce.lock'; use OPEN nonce lease-ms, RENEW|CLOSE id nonce, ACQUIRE|TRY id nonce "
        + "request name count, WAIT|RELEASE id nonce request, or VERIFY name token. The lease is 1000 to 3600000, a "
        + "name is 1 to 256 bytes of UTF-8, and request and count are at least 1";

    private const string Command = "CE.LOCK";

    internal static string[] Format(in LockCommand command)
    {
        (string id, string nonce) = (Text(command.Session.Id), Text(command.Session.Nonce));
        string argument = Text(command.Argument);
        string count = Text((ulong)command.Count);
        return command.Operation switch
        {
            LockOperation.Open => [Command, "OPEN", nonce, argument],
            LockOperation.Renew => [Command, "RENEW", id, nonce],
            LockOperation.Close => [Command, "CLOSE", id, nonce],
            LockOperation.Acquire => [Command, "ACQUIRE", id, nonce, argument, command.Name, count],
            LockOperation.TryAcquire => [Command, "TRY", id, nonce, argument, command.Name, count],
            LockOperation.Release => [Command, "RELEASE", id, nonce, argument],
            LockOperation.Verify => [Command, "VERIFY", command.Name, argument],
            _ => throw new ArgumentException("Only replicas expire sessions.", nameof(command)),
        };
    }

    internal static string[] FormatWait(SessionKey session, ulong request) =>
        [Command, "WAIT", Text(session.Id), Text(session.Nonce), Text(request)];

    /// <param name="reader">Holds the command.</param>
    /// <param name="isWait">Whether it is WAIT, for which only the session and the argument are meaningful.</param>
    /// <returns>Null if the arguments are invalid.</returns>
    internal static LockCommand? Parse(RespReader reader, out bool isWait)
    {
        bool isValid = true;
        string verb = Word(1).ToUpperInvariant();
        isWait = verb == "WAIT";
        LockCommand command = (verb, reader.Count) switch
        {
            ("OPEN", 4) => new(LockOperation.Open, new SessionKey(0, Number(2)), Number(3)),
            ("RENEW", 4) => new(LockOperation.Renew, Session()),
            ("CLOSE", 4) => new(LockOperation.Close, Session()),
            ("ACQUIRE", 7) => Acquire(LockOperation.Acquire),
            ("TRY", 7) => Acquire(LockOperation.TryAcquire),
            ("RELEASE" or "WAIT", 5) => new(LockOperation.Release, Session(), Number(4)),
            ("VERIFY", 4) => new(LockOperation.Verify, default, Number(3), Word(2)),
            _ => default,
        };
        return isValid && command.IsValid ? command : null;

        SessionKey Session() => new(Number(2), Number(3));

        LockCommand Acquire(LockOperation operation) =>
            new(operation, Session(), Number(4), Word(5), Number(6) is var count and <= int.MaxValue ? (int)count : 0);

        string Word(int at) => WordOf(reader.Argument(at));

        ulong Number(int at)
        {
            isValid &= ulong.TryParse(reader.Argument(at), NumberStyles.None, null, out ulong number);
            return number;
        }
    }

    private static string WordOf(ReadOnlySpan<byte> bytes) =>
        bytes.Length <= LockLimits.NameBytesMax && Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : "";

    private static string Text(ulong number) => number.ToString(CultureInfo.InvariantCulture);
}
