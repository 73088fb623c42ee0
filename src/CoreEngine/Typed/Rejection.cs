using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Typed;

/// <summary>What a caller learns of the exception that failed its call.</summary>
/// <remarks>Types travel as names, so the caller needs neither reflection nor the exception's assembly.</remarks>
internal sealed class Rejection
{
    // With the message, the names always fit in a reply.
    private const int TypesMax = 32;
    private const int NameCharsMax = 512;

    private static readonly string[] Plain = [NameOf(typeof(CommandRejectedException))];

    /// <param name="types">Empty for a plain <see cref="CommandRejectedException"/>.</param>
    /// <param name="declared">What the method expects.</param>
    internal Rejection(string message, string[] types, DeclaredRejection[] declared)
    {
        (Message, Types) = (message, types is [] ? Plain : types);
        Declared = Types.Append(NameOf(typeof(Exception)))
            .SelectMany(name => declared.Where(it => NameOf(it.Type) == name))
            .FirstOrDefault();
    }

    internal string Message { get; }

    /// <summary>The names of the exception's type, and then of its base types below <see cref="Exception"/>.</summary>
    internal string[] Types { get; }

    /// <summary>Whether it is a <see cref="CommandRejectedException"/> and no subclass.</summary>
    internal bool IsPlain => Types[0] == Plain[0];

    /// <summary>The method's declaration for the nearest type, or null.</summary>
    internal DeclaredRejection? Declared { get; }

    /// <summary>False for a bug in the application, whose message is not meant for its users.</summary>
    internal bool IsExpected => Declared is not null || Is(typeof(CommandRejectedException));

    /// <summary>Names the type, without which a bug's message may say little.</summary>
    public override string ToString() => IsPlain ? Message : $"{Message} ({Types[0]})";

    internal static Rejection Of(Exception error, params DeclaredRejection[] declared)
    {
        List<string> types = [NameOf(error.GetType())];
        for (Type? type = error.GetType().BaseType; type?.IsSubclassOf(typeof(Exception)) == true; type = type.BaseType)
        {
            types.Add(NameOf(type));
        }

        types.RemoveRange(1, int.Max(0, types.Count - TypesMax));
        return new(MessageOf(error), [.. types], declared);
    }

    internal bool Is(Type type) => type == typeof(Exception) || Array.IndexOf(Types, NameOf(type)) >= 0;

    /// <remarks>Unlike FullName, it has no assembly versions in a generic type's arguments.</remarks>
    private static string NameOf(Type type)
    {
        string name = type.ToString();
        return name[..int.Min(name.Length, NameCharsMax)];
    }

    private static string MessageOf(Exception error)
    {
        try
        {
            return error.Message ?? "";
        }
        catch (Exception)
        {
            // The application may override the property.
            return $"The message of {error.GetType().Name} cannot be read.";
        }
    }
}

/// <summary>One <see cref="RejectsAttribute{TException}"/>.</summary>
internal sealed record DeclaredRejection(Type Type, int Status, string ProblemType);
