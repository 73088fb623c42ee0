using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Reads the [Rejects] attributes of a method and its class.</summary>
internal static class Rejections
{
    private const string Suffix = "Exception";

    /// <returns>The calls that declare them on the method's entry in Methods.</returns>
    internal static string Write(Unit unit, MethodModel method)
    {
        bool stopsGroup = !method.IsQuery
            && unit.Type.Attribute("Replicated").Argument("Deterministic").Value is true
            && !unit.Type.SelfAndBases().Any(static it => it.FullName() is "CoreEngine.ReplicatedDatabase");
        (List<ITypeSymbol> seen, string calls) = ([], "");
        foreach (ISymbol owner in unit.Type.SelfAndBases().Prepend<ISymbol>(method.Symbol))
        {
            int inherited = seen.Count;
            foreach (AttributeData attribute in owner.Attributes("Rejects"))
            {
                if (attribute.AttributeClass!.TypeArguments.FirstOrDefault() is not INamedTypeSymbol type
                    || attribute.ConstructorArguments.FirstOrDefault().Value is not int status
                    || attribute.AttributeClass.ContainingSymbol.FullName() is not "CoreEngine")
                {
                    continue;
                }

                (bool Holds, string Rule)[] rules =
                [
                    (status is >= 400 and <= 599, $"gives {type.Name} the status {status}. Use 400 to 599."),
                    (!seen.Skip(inherited).Any(type.Is), $"has [Rejects] twice for {type.Name}. Remove one."),
                    (unit.CanUse(type), $"rejects with {type.Name}, which must be public or internal."),
                    (!stopsGroup || type.SelfAndBases().Any(IsRejection),
                        $"rejects with {type.Name}, which would stop a deterministic class. Derive it from "
                        + "CommandRejectedException, or declare it only on queries."),
                ];
                if (rules.All(it => it.Holds || Report(unit, owner, it.Rule)) && !seen.Any(type.Is))
                {
                    string name = attribute.Argument("ProblemType").Value as string ?? NameOf(type);
                    calls += $".Rejects<{Code.Of(type)}>({status}, {Code.Of(name)})";
                }

                seen.Add(type);
            }
        }

        return calls;
    }

    private static bool IsRejection(INamedTypeSymbol type) => type.FullName() is "CoreEngine.CommandRejectedException";

    /// <summary>Every method finds its class's mistakes, which need only one error.</summary>
    private static bool Report(Unit unit, ISymbol owner, string rule) =>
        !unit.Errors.Exists(it => owner.Locations.Contains(it.Location)) && unit.Require(false, owner, rule);

    private static string NameOf(INamedTypeSymbol type) =>
        (type.Name is not Suffix && type.Name.EndsWith(Suffix, System.StringComparison.Ordinal)
            ? type.Name.Substring(0, type.Name.Length - Suffix.Length)
            : type.Name)
        + string.Concat(type.TypeArguments.Select(static it => $".{it.Name}"));
}
