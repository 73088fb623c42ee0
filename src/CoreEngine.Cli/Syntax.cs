using System.CommandLine;

namespace CoreEngine.Cli;

/// <summary>Declares command-line options and checks their values.</summary>
internal static class Syntax
{
    internal static Option<T> Option<T>(string name, string description) => new(name) { Description = description };

    internal static Option<T> Option<T>(string name, T defaultValue, string description) =>
        new(name) { Description = description, DefaultValueFactory = _ => defaultValue };

    internal static Option<T> Required<T>(string name, string description) =>
        new(name) { Description = description, Required = true };

    /// <exception cref="BadInputException">The condition does not hold.</exception>
    internal static void Check(bool holds, string complaint)
    {
        if (!holds)
        {
            throw new BadInputException(complaint);
        }
    }
}
