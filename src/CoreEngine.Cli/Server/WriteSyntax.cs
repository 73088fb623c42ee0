using System;
using System.Text;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;

namespace CoreEngine.Cli.Server;

/// <summary>A parsed write command.</summary>
/// <param name="Parts">How many arguments become parts of the log entry, starting with the first.</param>
/// <param name="Problem">The error reply if the command is invalid.</param>
internal readonly record struct ParsedWrite(KeyValueOperation Operation, int Parts, string? Problem = null)
{
    /// <summary>The second argument is a time, and the value follows it.</summary>
    internal bool SkipsSecond { get; init; }

    internal ExpiryOptions Options { get; init; }

    /// <summary>An increment, or milliseconds.</summary>
    internal long Number { get; init; }

    internal static ParsedWrite Invalid(string problem) => new(default, 0, problem);
}

/// <summary>Parses the arguments of write commands as Redis does.</summary>
internal static class WriteSyntax
{
    private const int Seconds = 1000;
    private const long MillisecondsMax = long.MaxValue / 2;
    private const ExpiryOptions Presence = ExpiryOptions.IfAbsent | ExpiryOptions.IfPresent;
    private const string NotAnInteger = "ERR value is not an integer or out of range";
    private const string SetSyntax =
        "ERR syntax error: SET takes NX or XX, and one of EX, PX, EXAT, PXAT or KEEPTTL; GET is not supported";

    internal static ParsedWrite Parse(CommandCode code, RespReader reader) => code switch
    {
        CommandCode.Set => reader.Count == 3 ? new(KeyValueOperation.Set, 2) : SetWithOptions(reader),
        CommandCode.SetNx => new(KeyValueOperation.SetIfAbsent, 2),
        CommandCode.Del => new(KeyValueOperation.Delete, reader.Count - 1),
        CommandCode.Incr => new(KeyValueOperation.Increment, 1),
        CommandCode.Append => new(KeyValueOperation.Append, 2),
        CommandCode.Cas => new(KeyValueOperation.CompareAndSet, 3),
        CommandCode.Decr => new(KeyValueOperation.IncrementBy, 1) { Number = -1 },
        CommandCode.IncrBy => Increment(reader, 1),
        CommandCode.DecrBy => Increment(reader, -1),
        CommandCode.MSet => new(KeyValueOperation.SetMany, reader.Count - 1),
        CommandCode.MSetNx => new(KeyValueOperation.SetManyIfAbsent, reader.Count - 1),
        _ => ParseExpiry(code, reader),
    };

    private static ParsedWrite ParseExpiry(CommandCode code, RespReader reader) => code switch
    {
        CommandCode.SetEx or CommandCode.PSetEx => WithTime(
            new(KeyValueOperation.SetExpiring, 2) { SkipsSecond = true },
            reader.Argument(2),
            code == CommandCode.SetEx ? Seconds : 1),
        CommandCode.Expire => Expire(reader, Seconds, ExpiryOptions.None),
        CommandCode.PExpire => Expire(reader, 1, ExpiryOptions.None),
        CommandCode.ExpireAt => Expire(reader, Seconds, ExpiryOptions.Absolute),
        CommandCode.PExpireAt => Expire(reader, 1, ExpiryOptions.Absolute),
        CommandCode.Persist => new(KeyValueOperation.Persist, 1),
        _ => throw new ArgumentOutOfRangeException(nameof(code)),
    };

    private static ParsedWrite Increment(RespReader reader, int sign) =>
        !KeyValueStore.TryParse(reader.Argument(2), out long amount) ? ParsedWrite.Invalid(NotAnInteger)
        : amount == long.MinValue && sign < 0 ? ParsedWrite.Invalid("ERR decrement would overflow")
        : new(KeyValueOperation.IncrementBy, 1) { Number = sign * amount };

    private static ParsedWrite SetWithOptions(RespReader reader)
    {
        var write = new ParsedWrite(KeyValueOperation.SetExpiring, 2);
        int times = 0;
        for (int i = 3; i < reader.Count && write.Problem is null; i++)
        {
            (ExpiryOptions option, int unit) = OptionOf(reader.Argument(i));
            times += (option & Presence) == 0 ? 1 : 0;
            write = write with { Options = write.Options | option };
            bool isValid = unit == 0 ? (option & (Presence | ExpiryOptions.Keep)) != 0 : ++i < reader.Count;
            write = !isValid || times > 1 || (write.Options & Presence) == Presence ? ParsedWrite.Invalid(SetSyntax)
                : unit == 0 ? write
                : WithTime(write, reader.Argument(i), unit);
        }

        return times > 0 || write.Problem is not null ? write
            : write.Options == ExpiryOptions.IfAbsent ? new(KeyValueOperation.SetIfAbsent, 2)
            : new(KeyValueOperation.SetIfPresent, 2);
    }

    private static ParsedWrite Expire(RespReader reader, int unit, ExpiryOptions kind)
    {
        const ExpiryOptions Order = ExpiryOptions.IfLater | ExpiryOptions.IfEarlier;
        ExpiryOptions conditions = ExpiryOptions.None;
        for (int i = 3; i < reader.Count; i++)
        {
            ExpiryOptions option = OptionOf(reader.Argument(i)).Option & (Presence | Order);
            conditions |= option;
            if (option == ExpiryOptions.None || (conditions & Order) == Order
                || ((conditions & ExpiryOptions.IfAbsent) != 0 && conditions != ExpiryOptions.IfAbsent))
            {
                return ParsedWrite.Invalid("ERR syntax error: the options are NX alone, or XX and one of GT or LT");
            }
        }

        return WithTime(new(KeyValueOperation.Expire, 1) { Options = kind | conditions }, reader.Argument(2), unit);
    }

    private static ParsedWrite WithTime(in ParsedWrite write, ReadOnlySpan<byte> text, int unit)
    {
        long most = MillisecondsMax / unit;
        long least = write.Operation == KeyValueOperation.Expire ? -most : 1;
        return !KeyValueStore.TryParse(text, out long time) ? ParsedWrite.Invalid(NotAnInteger)
            : time < least || time > most ? ParsedWrite.Invalid($"ERR invalid expire time: use {least} to {most}")
            : write with { Number = time * unit };
    }

    /// <returns>The unit is 0 if no time follows. The result is default for an unknown word.</returns>
    private static (ExpiryOptions Option, int Unit) OptionOf(ReadOnlySpan<byte> word)
    {
        Span<char> upper = stackalloc char[8];
        _ = Ascii.ToUpper(word, upper, out int length);
        return upper[..(length == word.Length ? length : 0)] switch
        {
            "NX" => (ExpiryOptions.IfAbsent, 0),
            "XX" => (ExpiryOptions.IfPresent, 0),
            "GT" => (ExpiryOptions.IfLater, 0),
            "LT" => (ExpiryOptions.IfEarlier, 0),
            "KEEPTTL" => (ExpiryOptions.Keep, 0),
            "EX" => (ExpiryOptions.None, Seconds),
            "PX" => (ExpiryOptions.None, 1),
            "EXAT" => (ExpiryOptions.Absolute, Seconds),
            "PXAT" => (ExpiryOptions.Absolute, 1),
            _ => default,
        };
    }
}
